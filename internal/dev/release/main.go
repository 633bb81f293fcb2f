// Command release builds the archives of a release and their checksum file. Run it with `make archives`.
//
// The same commit and the same Go toolchain give the same bytes on any machine.
package main

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	module = "github.com/twothirds-bft/twothirds"
	stamp  = module + "/internal/version"
)

// program is a command in the archives. Its package is cmd/NAME in the directory of its module.
type program struct{ module, name string }

var programs = []program{{".", "twothirds"}, {"abci", "twothirds-abci"}}

// release describes what to build.
type release struct {
	out, version, commit string
	time                 time.Time // of the commit, and of every file in the archives
	shipped              []string  // the files that accompany the programs
	tracked              []string  // all files of the commit
	quick                bool
}

func main() {
	log.SetFlags(0)
	var r release
	flag.StringVar(&r.out, "out", "dist", "directory for the archives")
	flag.StringVar(&r.version, "version", "", "version to stamp (default: from git describe)")
	flag.BoolVar(&r.quick, "quick", false, "for tests, reuse the packages of an ordinary build; the program is then neither static nor reproducible")
	flag.Parse()
	if err := r.run(flag.Args()); err != nil {
		log.Fatal("release: ", err)
	}
}

func (r *release) run(systems []string) error {
	if !regexp.MustCompile(`^\w+/\w+( \w+/\w+)*$`).MatchString(strings.Join(systems, " ")) {
		return fmt.Errorf("systems %q: expected one or more, such as linux/amd64", systems)
	}
	if err := r.describe(); err != nil {
		return err
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	var sums []byte
	for _, system := range systems {
		name, archive, err := r.archive(system)
		if err == nil {
			err = os.WriteFile(filepath.Join(r.out, name), archive, 0o644)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", system, err)
		}
		fmt.Println(filepath.Join(r.out, name))
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(archive), name)
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums, 0o644)
}

// describe asks git about the checkout. Only tracked files are shipped, because deploy/ may also hold generated keys.
func (r *release) describe() (err error) {
	git := func(args ...string) string {
		cmd := exec.Command("git", args...)
		cmd.Stderr = os.Stderr
		out, failed := cmd.Output()
		err = cmp.Or(err, failed)
		return strings.TrimSpace(string(out))
	}
	r.version = cmp.Or(r.version, git("describe", "--tags", "--always", "--dirty", "--abbrev=12"))
	r.commit = git("rev-parse", "HEAD")
	if git("status", "--porcelain") != "" {
		r.commit += "-dirty"
	}
	r.shipped = strings.Split(git("ls-files", "LICENSE", "NOTICE", ":(glob)*.md", "deploy", "docs"), "\n")
	r.tracked = strings.Split(git("ls-files"), "\n")
	committed := git("log", "-1", "--no-show-signature", "--format=%ct")
	if err != nil {
		return fmt.Errorf("git: %w; build a release in a git checkout", err)
	}
	if !regexp.MustCompile(`^[\w.+-]+$`).MatchString(r.version) {
		return fmt.Errorf("version %q cannot be part of a file name; use one such as v1.2.3", r.version)
	}
	seconds, err := strconv.ParseInt(committed, 10, 64)
	r.time = time.Unix(seconds, 0).UTC()
	return err
}

// archive returns the name and the content of the archive for a system such as linux/amd64.
func (r *release) archive(system string) (string, []byte, error) {
	goos, goarch, _ := strings.Cut(system, "/")
	top, suffix, extension, pack := fmt.Sprintf("twothirds-%s-%s-%s", r.version, goos, goarch), "", ".tar.gz", packTar
	if goos == "windows" {
		suffix, extension, pack = ".exe", ".zip", packZip
	}
	env := append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch)
	if !r.quick { // the builder's own settings must not change the programs
		env = append(env, "CGO_ENABLED=0", "GOFLAGS=-mod=readonly", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GO386=sse2")
	}
	var entries []entry
	texts := make(files)
	for _, name := range r.shipped {
		texts[name] = name
	}
	for _, p := range programs {
		binary, err := r.build(p, env)
		if err == nil {
			err = texts.addLicenses(p, env)
		}
		if err != nil {
			return "", nil, fmt.Errorf("%s: %w", p.name, err)
		}
		entries = append(entries, entry{top + "/" + p.name + suffix, 0o755, binary})
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		data, err := os.ReadFile(texts[name])
		if err != nil {
			return "", nil, err
		}
		entries = append(entries, entry{top + "/" + name, 0o644, r.relink(name, data)})
	}
	archive, err := pack(entries, r.time)
	return top + extension, archive, err
}

// build returns the binary of a program.
func (r *release) build(p program, env []string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "twothirds-release-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, p.name)
	_, err = p.runGo(env, "build", "-o", path, "-buildvcs=false", "-trimpath="+strconv.FormatBool(!r.quick),
		fmt.Sprintf("-ldflags=-s -w -X %[1]s.version=%s -X %[1]s.commit=%[3]s", stamp, r.version, r.commit))
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// runGo runs the go command on the program's package, and returns its output.
func (p program) runGo(env []string, args ...string) (string, error) {
	cmd := exec.Command("go", append(args, "./cmd/"+p.name)...)
	cmd.Dir, cmd.Env, cmd.Stderr = p.module, env, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", args[0], err)
	}
	return string(out), nil
}
