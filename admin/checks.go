package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
	"github.com/twothirds-bft/twothirds/internal/server/statuspage"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Check is one health check.
type Check struct {
	// Name consists of letters, digits, hyphens and underscores.
	Name string
	// Run returns nil if the check passes, and otherwise the reason, which every caller of /readyz can read. It must be
	// safe for concurrent use, and return when ctx ends.
	Run func(ctx context.Context) error
}

var checkName = regexp.MustCompile(`^[\w-]+$`)

// checks returns the checks of /livez and of /readyz, which include the former. The comment of a check says when
// it fails, and is its row in docs/status.md.
func (cfg *Config) checks() (live, ready []Check) {
	live = []Check{
		// Never.
		{"ping", func(context.Context) error { return nil }},
	}
	if cfg.Replica != nil {
		alive := func() error { return nil } // however long a start takes, a restart would only repeat it
		live = append(live, []Check{
			// The replica has stopped, except for the restart after a state transfer.
			cfg.check("running", alive, func(h pbft.Health) error { return h.Running }),
			// The protocol loop has not run for a minute, unless it waits for an external signer.
			cfg.check("loop", alive, func(h pbft.Health) error { return h.Loop }),
			// A write to the log has not returned for a minute.
			cfg.check("log", alive, func(h pbft.Health) error { return h.Log }),
		}...)
		ready = []Check{
			// The replica is creating its application, waiting to join, opening its log or replaying it.
			cfg.check("started", cfg.starting, func(pbft.Health) error { return nil }),
			// No quorum has answered a ping for 2.5 s. In the first 2.5 s after a start, all voters must answer. The limits of
			// `quorum`, `caught_up` and `loop` rise to twice `timeout_min` if that is longer, because pings are then rarer.
			cfg.check("quorum", cfg.starting, func(h pbft.Health) error { return h.Quorum }),
			// The replica has not reached the block and the view of f+1 peers since it started or lost contact with a quorum, or
			// has since fallen 5 s behind them.
			cfg.check("caught_up", cfg.starting, func(h pbft.Health) error { return h.CaughtUp }),
			// Work is pending, and no block was executed for 5 s or for four view timeouts without backoff, whichever is longer.
			// Or the loop has not run for 3 s, or a vote waits for a failing signer.
			cfg.check("progress", cfg.starting, func(h pbft.Health) error { return h.Progress }),
			// The replica is a learner with voting power, which counts as a failed member.
			cfg.check("non_learner", cfg.starting, func(h pbft.Health) error { return h.NonLearner }),
			// The replica may have forgotten votes of the current view, after a crash, a state transfer or a late first start. The
			// next view ends that within about a term, even in an idle cluster. Or a quorum has signed a checkpoint with a higher
			// `again`.
			cfg.check("voting", cfg.starting, func(h pbft.Health) error { return h.Voting }),
			// The replica has not reached itself at its address as a member since it started or that address changed. The check
			// cannot see other machines' firewalls or DNS caches. Behind a NAT, override the address in the replica's
			// `addresses.toml`, or exclude the check.
			cfg.check("own_address", cfg.starting, func(h pbft.Health) error { return h.Reachable }),
			// The replica has the [problem](#problems) `deleted`.
			cfg.check("own_files", cfg.starting, func(h pbft.Health) error { return h.Files }),
		}
	}
	ready = slices.Concat(live, ready)
	for _, c := range cfg.Ready {
		if c.Run == nil || !checkName.MatchString(c.Name) || index(ready, c.Name) >= 0 {
			panic(fmt.Sprintf("admin: check %q in Config.Ready needs a Run function and a unique name of letters, digits, - and _", c.Name))
		}
		ready = append(ready, c)
	}
	return live, ready
}

// check returns a check that picks one field of the replica's health, or calls without if there is no replica.
func (cfg *Config) check(name string, without func() error, pick func(pbft.Health) error) Check {
	return Check{name, func(context.Context) error {
		r := cfg.Replica()
		if r == nil {
			return without()
		}
		err := pick(r.Health())
		if err != nil && r.Err() != nil {
			return stoppedError{err}
		}
		return err
	}}
}

// stoppedError is a reason that may quote why the replica has stopped, and thus the application and its users' data.
type stoppedError struct{ error }

func index(checks []Check, name string) int {
	return slices.IndexFunc(checks, func(c Check) bool { return c.Name == name })
}

// probe serves /livez or /readyz.
type probe struct {
	name   string
	checks []Check
}

// ServeHTTP implements http.Handler.
func (p *probe) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	checks, query := p.checks, req.URL.Query()
	if name := req.PathValue("check"); name != "" {
		i := index(checks, name)
		if i < 0 {
			http.Error(w, fmt.Sprintf("/%s has no check %q; /%[1]s?verbose lists them", p.name, name), http.StatusNotFound)
			return
		}
		checks = checks[i : i+1]
	}
	lines, passed := run(req.Context(), checks, strings.Split(strings.Join(query["exclude"], ","), ","), origin.Local(req))
	if !passed {
		http.Error(w, lines+p.name+" check failed", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	text := "ok\n"
	if query.Has("verbose") {
		text = lines + p.name + " check passed\n"
	}
	_, _ = io.WriteString(w, text)
}

// run runs the checks that are not excluded, and returns a line about each. local says that the caller may read users' data.
func run(ctx context.Context, checks []Check, excluded []string, local bool) (lines string, passed bool) {
	var b strings.Builder
	passed = true
	for _, c := range checks {
		if slices.Contains(excluded, c.Name) {
			fmt.Fprintf(&b, "[+]%s excluded: ok\n", c.Name)
		} else if err := c.Run(ctx); err != nil {
			why, _, _ := strings.Cut(err.Error(), "\n") // a stack trace may follow, which belongs in the log
			if _, stopped := errors.AsType[stoppedError](err); stopped && !local {
				why = "the replica has stopped; " + statuspage.Withheld
			}
			fmt.Fprintf(&b, "[-]%s failed: %s\n", c.Name, why)
			passed = false
		} else {
			fmt.Fprintf(&b, "[+]%s ok\n", c.Name)
		}
	}
	if unknown := slices.DeleteFunc(excluded, func(name string) bool { return name == "" || index(checks, name) >= 0 }); len(unknown) > 0 {
		fmt.Fprintf(&b, "warn: cannot exclude %q: no such check\n", unknown)
	}
	return b.String(), passed
}
