// Package version says which releases of twothirds and of Go a program was built with.
//
// A release build sets the version and the commit with the linker:
//
//	-ldflags "-X github.com/twothirds-bft/twothirds/internal/version.version=v1.2.3
//	          -X github.com/twothirds-bft/twothirds/internal/version.commit=0123abc"
//
// Other builds take them from the build information that the go command records.
package version

import (
	"cmp"
	"runtime/debug"
	"strings"
	"sync"
)

const module = "github.com/twothirds-bft/twothirds"

// The linker sets these.
var version, commit string

// Info identifies a build of a module.
type Info struct {
	Version string // such as "v1.2.3", or "(devel)" if it is unknown
	Commit  string // empty if it is unknown
}

// String returns the version, followed by the commit if that is known.
func (i Info) String() string { return strings.TrimSpace(i.Version + " " + i.Commit) }

// Get returns the version of twothirds. In a program that imports the library, it describes the library.
func Get() Info { return current() }

var current = sync.OnceValue(func() Info {
	build, _ := debug.ReadBuildInfo()
	return resolve(Info{version, commit}, build)
})

// resolve completes what the linker has set with the build information, which may be nil.
func resolve(stamped Info, build *debug.BuildInfo) Info {
	var found Info
	if build != nil {
		found = recorded(build)
	}
	return Info{cmp.Or(stamped.Version, found.Version, "(devel)"), cmp.Or(stamped.Commit, found.Commit)}
}

func recorded(build *debug.BuildInfo) Info {
	for _, dep := range build.Deps {
		if dep.Path == module && build.Main.Path != module+"/abci" { // the recorded commit is of another repository
			return Info{Version: cmp.Or(dep.Replace, dep).Version}
		}
	}
	return ofMain(build)
}

// Program returns the version of the main module, as the go command has recorded it.
func Program() Info {
	var found Info
	if build, ok := debug.ReadBuildInfo(); ok {
		found = ofMain(build)
	}
	return resolve(found, nil)
}

func ofMain(build *debug.BuildInfo) Info {
	found := Info{Version: build.Main.Version}
	for _, s := range build.Settings {
		if s.Key == "vcs.revision" {
			found.Commit = s.Value
		}
	}
	return found
}
