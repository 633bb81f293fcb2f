package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The deployment files are derived from those in deploy/, so that a service gets each later change of them.

// edit replaces a text that a file must contain.
type edit struct{ from, to string }

func (s *service) deriveDeployment() error {
	err := s.derive("deploy/systemd/twothirds.service", "deploy/"+s.name+".service",
		edit{"Description=twothirds replica", "Description=" + s.name + " replica"},
		edit{"ExecStart=/usr/local/bin/twothirds ", "ExecStart=/usr/local/bin/" + s.name + " "},
	)
	if err != nil {
		return err
	}
	return s.derive("deploy/Containerfile", "deploy/Containerfile",
		edit{
			"# Build in the root of a checkout: docker build -f deploy/Containerfile -t twothirds .\n",
			"# go.mod points to a clone that the build cannot reach, so copy the dependencies first. In the root of this module:\n" +
				"#   go mod vendor && docker build -f deploy/Containerfile -t " + strings.ToLower(s.name) + " . && rm -r vendor\n" +
				"# The program has the name twothirds in the image, so the clone's files for Compose and Kubernetes can run it.\n",
		},
		edit{"which release it is.", "which release of twothirds it has."},
		edit{"COPY go.mod go.sum ./\nRUN go mod download\n", ""},
		edit{" ./cmd/twothirds ", " . "},
		edit{"COPY LICENSE NOTICE ", "COPY vendor/" + library + "/LICENSE vendor/" + library + "/NOTICE "},
	)
}

func (s *service) derive(source, target string, edits ...edit) error {
	raw, err := os.ReadFile(filepath.Join(s.clone, source))
	if err != nil {
		return err
	}
	text := strings.ReplaceAll(string(raw), "\r\n", "\n")
	for _, e := range edits {
		if !strings.Contains(text, e.from) {
			return fmt.Errorf("%s no longer contains %q; restore it, or update internal/dev/newservice", source, e.from)
		}
		text = strings.Replace(text, e.from, e.to, 1)
	}
	return s.write(target, text)
}
