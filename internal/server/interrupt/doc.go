// Package interrupt turns signals and closed outputs into the graceful shutdown of a command. Every ordinary way to end
// a process cancels one context, and no signal that follows by accident cuts the cleanup short. Signals belong to the
// whole process, so the settings of this package do too.
//
//   - The third SIGINT, or the third SIGTERM, ends the process without cleaning up. After bench or chaos, run
//     'twothirds clean' then. A command that has nothing to clean up, such as replay, ends at the first signal.
//   - SIGHUP or a closed terminal stops a command with status 129, except under nohup. A replica reloads instead, but with
//     --dev it still stops when its terminal closes.
//   - A write to a closed pipe stops a command silently, with status 141. For a replica or a gateway, only standard
//     error counts. A program that ignores SIGPIPE before it calls twothirds.Main keeps running.
//   - On Windows, closing the console acts as SIGTERM, and the system limits the time for the shutdown.
package interrupt
