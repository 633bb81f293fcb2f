package setup

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/server/record"
)

// Logging holds the settings log_format and log_level. An empty value selects the default.
type Logging struct{ Format, Level string }

var logLevels = map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}

// WithDefaults returns the effective settings, in lower case.
func (l Logging) WithDefaults() Logging {
	return Logging{strings.ToLower(cmp.Or(l.Format, "text")), strings.ToLower(cmp.Or(l.Level, "info"))}
}

// Mistake returns the key of an invalid setting and what is wrong with it. The key is empty if both are valid.
func (l Logging) Mistake() (key, what string) {
	l = l.WithDefaults()
	if l.Format != "text" && l.Format != "json" {
		return "log_format", fmt.Sprintf("%q: expected text or json", l.Format)
	}
	if _, ok := logLevels[l.Level]; !ok {
		return "log_level", fmt.Sprintf("%q: expected debug, info, warn or error", l.Level)
	}
	return "", ""
}

// Check records an invalid setting as a mistake in a file.
func (l Logging) Check(about *configfile.TOML) {
	if key, what := l.Mistake(); key != "" {
		about.Wrong(key, "%s = %s", key, what)
	}
}

// JSON reports whether each line of the log is a JSON object.
func (l Logging) JSON() bool { return l.WithDefaults().Format == "json" }

// Logger returns a logger that writes to standard error.
func (l Logging) Logger() *slog.Logger { return l.LoggerTo(os.Stderr) }

// LoggerTo returns a logger that writes to w.
func (l Logging) LoggerTo(w io.Writer) *slog.Logger {
	options := &slog.HandlerOptions{Level: logLevels[l.WithDefaults().Level]}
	if record.Enabled() { // chaos gives each replica another time zone, and their logs must be comparable
		options.ReplaceAttr = inUTC
	}
	if l.JSON() {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// Logging returns the file's settings for logging.
func (f *NodeFile) Logging() Logging { return Logging{f.LogFormat, f.LogLevel} }

// logger returns the logger that the program has chosen, or else the one that node.toml describes. It returns nil if
// neither has a preference.
func (n *Node) logger(chosen *slog.Logger) *slog.Logger {
	chosen = cmp.Or(chosen, n.Logger)
	if chosen != nil || n.Settings.Logging() == (Logging{}) {
		return chosen
	}
	return n.Settings.Logging().Logger()
}

func inUTC(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindTime {
		a.Value = slog.TimeValue(a.Value.Time().UTC())
	}
	return a
}
