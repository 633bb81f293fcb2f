package limits

import "log/slog"

// Fit lowers limits on connections in proportion, so that their sum is at most share, except that none falls below 1.
// If it does so, it logs a warning that names the server.
func Fit(log *slog.Logger, server string, share int, limits ...*int) {
	var wanted float64 // a sum of flags can overflow an int
	for _, n := range limits {
		wanted += float64(*n)
	}
	if wanted <= float64(share) {
		return
	}
	for _, n := range limits {
		*n = max(int(float64(*n)*float64(share)/wanted), 1)
	}
	log.Warn("connection limit lowered to fit the limit on open files; raise ulimit -n", "server", server, "wanted", wanted, "limit", share)
}
