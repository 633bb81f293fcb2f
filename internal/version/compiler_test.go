package version

import (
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
