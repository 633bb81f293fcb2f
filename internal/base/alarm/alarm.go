// Package alarm logs a lasting problem when it begins, while it lasts and when it ends, without flooding the log.
package alarm

import (
	"context"
	"log/slog"

	"github.com/twothirds-bft/twothirds/clock"
)

// repeatEvery is the interval at which a lasting problem is logged again, so that a recent part of the log shows it.
const repeatEvery = 600 * clock.Second

// Alarm reports on one subject, which has at most one problem at a time. It is not safe for concurrent use.
type Alarm struct {
	Log *slog.Logger

	message string // of the current problem
	next    clock.Instant
}

// Raise logs a problem, unless the same message is already raised and was logged recently.
func (a *Alarm) Raise(level slog.Level, message string, attributes ...any) {
	now := clock.System().Now()
	if message == a.message && now.Before(a.next) {
		return
	}
	a.message, a.next = message, now.Add(repeatEvery)
	a.Log.Log(context.Background(), level, message, attributes...)
}

// Clear logs the end of the problem, if there is one.
func (a *Alarm) Clear(message string, attributes ...any) {
	if a.message != "" {
		a.message = ""
		a.Log.Info(message, attributes...)
	}
}
