package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/base/measure"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
)

// LogFlags are the flags --log-format and --log-level of a server.
type LogFlags struct {
	setup.Logging

	queue *logQueue // nil before Queued
}

// Add declares the flags. If the log is JSON, the error with which the command ends is logged as JSON too.
func (l *LogFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.Format, "log-format", "", "text or json (default text); overrides log_format if the command has a configuration file")
	cmd.Flags().StringVar(&l.Level, "log-level", "", "debug, info, warn or error (default info); overrides log_level if the command has a configuration file")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if key, what := l.Mistake(); key != "" {
			return &ExitError{ExitUsage, fmt.Sprintf("--%s %s", strings.ReplaceAll(key, "_", "-"), what)}
		}
		err := run(cmd, args)
		if l.queue != nil {
			l.queue.finish()
		}
		if err == nil || err.Error() == "" || !l.JSON() {
			return err
		}
		l.LoggerTo(cmd.ErrOrStderr()).Error("exiting", "err", err.Error())
		if e, ok := errors.AsType[*ExitError](err); ok {
			return &ExitError{Code: e.Code}
		}
		return &ExitError{Code: ExitFailed}
	}
}

// Queued returns the logger of a command that is about to serve. From then on, its standard error does not block.
func (l *LogFlags) Queued(cmd *cobra.Command) *slog.Logger {
	l.queue = &logQueue{out: cmd.ErrOrStderr(), direct: l.LoggerTo(cmd.ErrOrStderr())}
	if log.Writer() == l.queue.out { // slog's default logger writes there too, unless the program has replaced it
		log.SetOutput(l.queue)
	}
	cmd.Root().SetErr(l.queue) // for the error with which the command ends
	cmd.SetContext(measure.WithLogging(cmd.Context(), l.queue.problem))
	return l.LoggerTo(l.queue)
}

// Merge combines the flags with the settings of a file, and stores the result in both. The flags take precedence.
func (l *LogFlags) Merge(format, level *string) {
	l.Logging = setup.Logging{Format: cmp.Or(l.Format, *format), Level: cmp.Or(l.Level, *level)}.WithDefaults()
	*format, *level = l.Format, l.Level
}
