package harness

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// locales are given to the replicas in turn (Config.VaryLocale). The second and the third never have the same date.
var locales = []struct {
	language, zone string
	offset         time.Duration
}{
	{"C", "UTC", 0},
	{"tr_TR.UTF-8", "+14", 14 * time.Hour},
	{"de_DE.UTF-8", "-11", -11 * time.Hour},
	{"ja_JP.UTF-8", "+0545", 5*time.Hour + 45*time.Minute},
}

// zoneFile is in a replica's directory. TZ names a file, because a host without tzdata takes any name for UTC.
const zoneFile = "harness.zone"

func localeEnv(id int) []string {
	language := locales[id%len(locales)].language
	return []string{"TZ=:{dir}/" + zoneFile, "LANG=" + language, "LC_ALL=" + language}
}

// writeZone writes a replica's time zone in version 1 of the format TZif, with one offset and no transitions.
func writeZone(dir string, id int) error {
	l := locales[id%len(locales)]
	b := append([]byte("TZif"), make([]byte, 32)...) // the version, padding, and four counts
	b = binary.BigEndian.AppendUint32(b, 1)
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.zone)+1))
	b = binary.BigEndian.AppendUint32(b, uint32(l.offset/time.Second))
	b = append(b, 0, 0) // no daylight saving time, and the position of the name
	return os.WriteFile(filepath.Join(dir, zoneFile), slices.Concat(b, []byte(l.zone), []byte{0}), 0o644)
}
