package admin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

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

// checks returns the checks of /livez and of /readyz, which include the former.
func (cfg *Config) checks() (live, ready []Check) {
	live = []Check{{"ping", func(context.Context) error { return nil }}}
	if cfg.Replica != nil {
		alive := func() error { return nil } // however long a start takes, a restart would only repeat it
		live = append(live,
			cfg.check("running", alive, func(h pbft.Health) error { return h.Running }),
			cfg.check("loop", alive, func(h pbft.Health) error { return h.Loop }),
			cfg.check("log", alive, func(h pbft.Health) error { return h.Log }))
		ready = []Check{
			cfg.check("started", cfg.starting, func(pbft.Health) error { return nil }),
			cfg.check("quorum", cfg.starting, func(h pbft.Health) error { return h.Quorum }),
			cfg.check("caught_up", cfg.starting, func(h pbft.Health) error { return h.CaughtUp }),
			cfg.check("progress", cfg.starting, func(h pbft.Health) error { return h.Progress }),
			cfg.check("non_learner", cfg.starting, func(h pbft.Health) error { return h.NonLearner }),
			cfg.check("voting", cfg.starting, func(h pbft.Health) error { return h.Voting }),
			cfg.check("own_address", cfg.starting, func(h pbft.Health) error { return h.Reachable }),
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
		if r := cfg.Replica(); r != nil {
			return pick(r.Health())
		}
		return without()
	}}
}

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
	lines, passed := run(req.Context(), checks, strings.Split(strings.Join(query["exclude"], ","), ","))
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

// run runs the checks that are not excluded, and returns a line about each.
func run(ctx context.Context, checks []Check, excluded []string) (lines string, passed bool) {
	var b strings.Builder
	passed = true
	for _, c := range checks {
		if slices.Contains(excluded, c.Name) {
			fmt.Fprintf(&b, "[+]%s excluded: ok\n", c.Name)
		} else if err := c.Run(ctx); err != nil {
			why, _, _ := strings.Cut(err.Error(), "\n") // a stack trace may follow, which belongs in the log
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
