package version

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestGoIsOneWord(t *testing.T) {
	for release, want := range map[string]string{
		"go1.26.8":                                  "go1.26.8",
		"go1.27.3-X:nojsonv2":                       "go1.27.3-X:nojsonv2",
		"go1.26.8-custom X:jsonv2,arenas":           "go1.26.8-custom-X:jsonv2,arenas",
		"go1.26.8 (Vendor 8)":                       "go1.26.8",
		"go1.26.8 (Vendor 8)-X:jsonv2":              "go1.26.8-X:jsonv2",
		"go1.28-devel_0123abc Mon Jan 4 X:nojsonv2": "go1.28-devel_0123abc-X:nojsonv2",
	} {
		assert.Equal(t, want, oneWord(release))
	}
}

func TestStdJSONCountsAsAnExperiment(t *testing.T) {
	tagged := func(tags string) *debug.BuildInfo {
		return &debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "-tags", Value: tags}}}
	}
	release := withTag("go1.27.3", tagged("netgo,twothirds_stdjson"))

	assert.Equal(t, "go1.27.3-X:twothirds_stdjson", release)
	assert.False(t, SameGo(release, "go1.27.3"))
	assert.Equal(t, "go1.27.3", withTag("go1.27.3", tagged("netgo,no_twothirds_stdjson")))
	assert.Equal(t, "go1.27.3", withTag("go1.27.3", nil))

	long := strings.Repeat("x", 200)
	_, reported := SplitGo(JoinGo(long, withTag("go1.27.3-X:"+long, tagged("twothirds_stdjson")), 128))
	assert.Contains(t, reported, "go1.27.3-X:twothirds_stdjson,xxx")
}

func TestSameGo(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"go1.26.8", "go1.26.1", true},
		{"go1.27rc1", "go1.27.3-custom", true},
		{"go1.27.3-X:nojsonv2", "go1.27.0-X:nojsonv2", true},
		{"go1.26.8", "go1.27.3", false},
		{"go1.26.8", "go1.27.3-X:nojsonv2", false},
		{"go1.26.8", "go1.26.8-X:jsonv2", false},
	} {
		assert.Equal(t, c.same, SameGo(c.a, c.b), "%s and %s", c.a, c.b)
	}
}

func TestLongVersionLeavesRoomForGo(t *testing.T) {
	long := strings.Repeat("v", 200)

	program, release := SplitGo(JoinGo(long, "go1.26.8", 128))

	assert.Equal(t, long[:119], program)
	assert.Equal(t, "go1.26.8", release)
	assert.Len(t, JoinGo(long, "go1.26.8-X:"+long, 128), 128)
}

func TestOlderReleasesNameNoGo(t *testing.T) {
	for _, text := range []string{"", "(devel)", "(devel) 0123abc", "v1.2.0 good", "v1.2.0 "} {
		program, release := SplitGo(text)

		assert.Equal(t, text, program)
		assert.Empty(t, release)
	}
}
