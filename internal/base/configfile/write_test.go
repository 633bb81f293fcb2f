package configfile_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

func TestMarshal(t *testing.T) {
	text, err := configfile.Marshal(struct {
		Name  string          `toml:"name" comment:"any text"`
		Wait  time.Duration   `toml:"wait"`
		Room  configfile.Size `toml:"room"`
		Most  int             `toml:"most,omitzero" default:"64"`
		Open  bool            `toml:"open,omitempty"`
		Tags  []string        `toml:"tags"`
		Owner *owner          `toml:"owner"`
		Items []item          `toml:"item"`
	}{Name: "a", Wait: time.Second, Room: 1 << 30, Tags: []string{"b"}, Items: meant.Items}, "")

	require.NoError(t, err)
	require.Equal(t, `# any text
name = "a"
wait = "1s"
room = "1GiB"
# most = 64
tags = ["b"]

[[item]]
id = 1
sizes = [1, 2]

[[item]]
id = 2
`, string(text))
}

func TestEveryStringIsReadAsItWasWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := "\x7f\r\n" + rapid.String().Draw(t, "name")

		s, err := read(configfile.Assignment("name", name))

		require.NoError(t, err)
		require.Equal(t, name, s.Name)
	})
}
