package version

import (
	goversion "go/version"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

// experimentsMark precedes the settings of GOEXPERIMENT in the name of a release of Go.
const experimentsMark = "-X:"

// stdJSONTag is the build tag that gives edition 0 the compiler's decoder. Like an experiment, it can change results.
const stdJSONTag = "twothirds_stdjson"

// Go returns the release of Go that has built this program as one word, such as "go1.26.8". The settings of GOEXPERIMENT
// follow if they are not the default, as in "go1.27.3-X:nojsonv2". The build tag twothirds_stdjson counts as one of them.
func Go() string { return currentGo() }

var currentGo = sync.OnceValue(func() string {
	build, _ := debug.ReadBuildInfo()
	return withTag(oneWord(runtime.Version()), build)
})

// withTag adds stdJSONTag to the experiments of a release if the build, which may be nil, has that tag. The tag comes first,
// because JoinGo cuts off the end of a long release.
func withTag(release string, build *debug.BuildInfo) string {
	hasTag := func(s debug.BuildSetting) bool {
		return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), stdJSONTag)
	}
	if build == nil || !slices.ContainsFunc(build.Settings, hasTag) {
		return release
	}
	name, experiments, _ := strings.Cut(release, experimentsMark)
	return name + experimentsMark + strings.TrimSuffix(stdJSONTag+","+experiments, ",")
}

// oneWord removes the date or the vendor's name that some toolchains put between their release and the experiments.
func oneWord(release string) string {
	release, experiments, ok := strings.Cut(release, "X:")
	name, _, _ := strings.Cut(strings.TrimSuffix(release, "-"), " ")
	if !ok {
		return name
	}
	return name + experimentsMark + experiments
}

// SameGo reports whether two results of Go have the same major release, such as 1.26, and the same experiments. Patch
// releases do not count, because members install those for security at different times.
func SameGo(a, b string) bool {
	_, experimentsOfA, _ := strings.Cut(a, experimentsMark)
	_, experimentsOfB, _ := strings.Cut(b, experimentsMark)
	return goversion.Lang(a) == goversion.Lang(b) && experimentsOfA == experimentsOfB
}

// JoinGo returns a text of at most limit bytes that has the version of twothirds, and the release of Go as its last word.
// HEALTH has one field for both.
func JoinGo(program, release string, limit int) string {
	last := " " + release[:min(len(release), limit/2)]
	return program[:min(len(program), limit-len(last))] + last
}

// SplitGo reverses JoinGo. The release is empty if the text names none.
func SplitGo(text string) (program, release string) {
	i := strings.LastIndexByte(text, ' ')
	if i < 0 || !goversion.IsValid(text[i+1:]) {
		return text, ""
	}
	return text[:i], text[i+1:]
}
