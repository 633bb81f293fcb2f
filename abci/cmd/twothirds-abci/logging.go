package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"
)

var logLevels = map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}

// logFlags are the flags --log-format and --log-level of a server, or the same settings in node.toml.
type logFlags struct {
	Format string `toml:"log_format"`
	Level  string `toml:"log_level"`
}

// add declares the flags. If the log is JSON, the error with which the command ends is logged as JSON too.
func (l *logFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.Format, "log-format", "", "text or json (default text)")
	cmd.Flags().StringVar(&l.Level, "log-level", "", "debug, info, warn or error (default info)")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if l.format() != "text" && l.format() != "json" {
			return fmt.Errorf("--log-format %q: expected text or json", l.Format)
		}
		if _, ok := logLevels[l.level()]; !ok {
			return fmt.Errorf("--log-level %q: expected debug, info, warn or error", l.Level)
		}
		err := run(cmd, args)
		if e, ok := errors.AsType[*exitError](err); ok && l.format() == "json" {
			l.logger(cmd.ErrOrStderr()).Error("exiting", "err", e.text)
			return &exitError{code: e.code}
		}
		return err
	}
}

func (l *logFlags) format() string { return strings.ToLower(cmp.Or(l.Format, "text")) }

func (l *logFlags) level() string { return strings.ToLower(cmp.Or(l.Level, "info")) }

func (l *logFlags) logger(w io.Writer) *slog.Logger {
	options := &slog.HandlerOptions{Level: logLevels[l.level()]}
	if l.format() == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
