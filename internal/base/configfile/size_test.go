package configfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
)

func TestSizes(t *testing.T) {
	var disk struct {
		Room configfile.Size `toml:"room"`
	}
	read := func(value string) error {
		disk.Room = 0
		_, err := configfile.ReadTOML("disk.toml", []byte("room = "+value), nil, &disk)
		return err
	}
	for value, want := range map[string]configfile.Size{
		`"1GiB"`: 1 << 30, `" 1 gib "`: 1 << 30, `"1.5MiB"`: 3 << 19, `"500MB"`: 5e8, `"2tb"`: 2e12, `"7B"`: 7, `"64 KiB"`: 64 << 10, `"10kB"`: 1e4,
		`"1Gi"`: 1 << 30, `"1.5Mi"`: 3 << 19, `"64Ki"`: 64 << 10, `"2Ti"`: 2 << 40, `"500M"`: 5e8, `"1G"`: 1e9, `"10k"`: 1e4, `"2T"`: 2e12,
		`0`: 0, `"0"`: 0, `""`: 0,
	} {
		require.NoError(t, read(value), value)
		require.Equal(t, want, disk.Room, value)
		text, err := want.MarshalText()
		require.NoError(t, err)
		require.NoError(t, read(`"`+string(text)+`"`))
		require.Equal(t, want, disk.Room, "as it is written: %s", text)
	}
	for _, value := range []string{`1073741824`, `"500m"`, `"1i"`, `"Gi"`, `"1073741824"`, `"-1GiB"`, `"1,5GB"`, `"GiB"`, `"1e30TB"`, `"NaNGi"`, `true`} {
		require.ErrorContains(t, read(value), "disk.toml, line 1: room", value)
	}
}
