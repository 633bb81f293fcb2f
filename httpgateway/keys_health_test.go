package httpgateway

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

// operatorLog collects the lines of a logger.
type operatorLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *operatorLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *operatorLog) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// count lets the gateway report, and returns how often the log has a text.
func (l *operatorLog) count(text string) int {
	time.Sleep(3 * time.Second)
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func TestSustainableRateIsTrue(t *testing.T) {
	longtest.Slow(t)
	var log operatorLog
	simulate(t, Config{KeyBytesMax: 25_000, KeyTTL: 50 * time.Second, Logger: log.logger()}, func(t *testing.T, r *rig) {
		require.Equal(t, 1, log.count("sustainable_keys_per_second=2.00"))
		for i := range 150 {
			r.keyed(fmt.Sprint(i), "+123456").gets("+123456")
			time.Sleep(time.Second / 2)
		}
		require.Greater(t, r.g.stats().KeyBytes, uint64(22_500))
	})
}

func TestFullStoreIsReported(t *testing.T) {
	var log operatorLog
	simulate(t, Config{KeyBytesMax: 10_000, KeyTTL: 5 * time.Minute, Logger: log.logger()}, func(t *testing.T, r *rig) {
		third := strings.Repeat("a", 3000)
		r.keyed("1", third).gets(third)
		require.Zero(t, log.count("full"))
		r.keyed("2", third).gets(third)
		require.Equal(t, 1, log.count("is nearly full"))

		r.keyed("3", third).gets(third)
		for range 3 {
			refusal := r.keyed("4", third).fails(storeFailed)
			require.Equal(t, "30", refusal.res.Header.Get("Retry-After"))
			require.Equal(t, 1, log.count("is full"))
		}
		require.EqualValues(t, 3, r.g.stats().KeyFailures["full"])

		time.Sleep(5 * time.Minute)
		require.Equal(t, 1, log.count("in order again"))
		require.Zero(t, r.g.stats().KeyBytes, "keys expire without a request")
	})
}

func TestDamageUnderARunningGatewayIsReported(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it changes a mapped file")
	}
	overwrite := func(path string, image []byte) error {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = f.Write(image)
		return err
	}
	for name, damage := range map[string]func(path string, earlier []byte) error{
		"truncated": func(path string, _ []byte) error { return os.Truncate(path, 8192) },
		"emptied":   func(path string, _ []byte) error { return os.Truncate(path, 0) },
		"removed":   func(path string, _ []byte) error { return os.Remove(path) },
		"zeroed":    func(path string, earlier []byte) error { return overwrite(path, make([]byte, len(earlier))) },
		"restored":  overwrite,
		"replaced": func(path string, earlier []byte) error {
			_ = os.Remove(path)
			return os.WriteFile(path, earlier, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var log operatorLog
			simulate(t, Config{Logger: log.logger()}, func(t *testing.T, r *rig) {
				earlier, err := os.ReadFile(r.g.keys.file.path)
				require.NoError(t, err)
				pending := r.keyed("pending", "slow")
				r.keyed("k", "a").gets("a")

				require.NoError(t, damage(r.g.keys.file.path, earlier))

				require.Equal(t, 1, log.count("keys is damaged"))
				require.NotZero(t, r.g.stats().KeyFailures["damaged"])
				close(r.decided)
				pending.gets("slow")
				r.keyed("k", "a").fails(storeFailed)
				r.keyed("new", "a").fails(storeFailed)
				require.EqualValues(t, 2, r.submitted.Load())
				r.send(operations, "without a key").gets("without a key")
				require.ErrorIs(t, r.g.Close(), errDamaged)
			})
		})
	}
}

func TestOutcomeOutlastsAnUnwritableDisk(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it renames the directory of an open file")
	}
	var log operatorLog
	simulate(t, Config{Logger: log.logger()}, func(t *testing.T, r *rig) {
		dir := r.g.cfg.Dir
		pending := r.keyed("k", "slow")
		// With a file in place of the directory, each commit fails with an error that does not mean damage.
		require.NoError(t, os.Rename(dir, dir+".away"))
		require.NoError(t, os.WriteFile(dir, nil, 0o600))

		close(r.decided)
		pending.gets("slow")
		r.keyed("k", "slow").gets("slow")
		r.keyed("new", "a").fails(storeFailed)
		require.Equal(t, 1, log.count("cannot write"))
		require.NotZero(t, r.g.stats().KeyFailures["unwritable"])

		time.Sleep(time.Second / 2) // between two checks of the file
		require.NoError(t, os.Remove(dir))
		require.NoError(t, os.Rename(dir+".away", dir))
		require.Equal(t, 1, log.count("in order again"))
		image := t.TempDir()
		require.NoError(t, os.CopyFS(image, os.DirFS(dir)))

		r = start(t, Config{Dir: image}, nil)
		r.keyed("k", "slow").gets("slow")
		r.keyed("new", "a").gets("a")
		require.EqualValues(t, 1, r.submitted.Load())
	})
}

// On a full disk, a commit without records succeeds, because it fits into the file's free pages.
func TestOnlyAStoredKeyEndsAFailure(t *testing.T) {
	var log operatorLog
	simulate(t, Config{Logger: log.logger()}, func(t *testing.T, r *rig) {
		for range 3 {
			r.g.keys.health.note(syscall.ENOSPC)
			require.NoError(t, r.g.keys.commit())
			require.Zero(t, log.count("in order again"))
		}
		require.Equal(t, 1, log.count("cannot write"))

		r.keyed("k", "a").gets("a")
		require.Equal(t, 1, log.count("in order again"))
	})
}

func TestFailureJustBeforeTheEndIsLogged(t *testing.T) {
	var log operatorLog
	simulate(t, Config{KeyBytesMax: 1, Logger: log.logger()}, func(t *testing.T, r *rig) {
		r.keyed("1", "a").gets("a")
		r.keyed("2", "a").fails(storeFailed)
		r.stop()
		require.Equal(t, 1, log.count("is full"))
	})
}
