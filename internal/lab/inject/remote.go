package inject

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twothirds-bft/twothirds/benchmarks"
)

// Remote controls replicas in other processes that call Hook or Attach. A fault ends with its process, and so do the
// counters.
//
//	remote := inject.NewRemote()
//	cfg.Env = append(cfg.Env, remote.Env())
//	cluster, err := harness.Open(ctx, cfg)
//	remote.Admin = cluster.Admin
type Remote struct {
	// Admin sends a request to a replica's admin address. It must be set before the first command.
	Admin func(ctx context.Context, id int, method, path string, body []byte) ([]byte, error)

	secret string
}

// NewRemote returns a Remote with a new secret.
func NewRemote() *Remote { return &Remote{secret: rand.Text()} }

// Env returns the entry that the replicas need in their environment.
func (r *Remote) Env() string { return secretVariable + "=" + r.secret }

// Probe returns why a replica that has started cannot be given a failure, or nil. It changes nothing.
func (r *Remote) Probe(ctx context.Context, id int, how benchmarks.Failure) error {
	_, err := r.send(ctx, id, command{Probe: how})
	if err != nil && strings.Contains(err.Error(), http.StatusText(http.StatusNotFound)) { // the agent passes on only the text
		return fmt.Errorf("replica %d does not serve %s; the program must start it with Main, Open, Run or Start "+
			"of this version of twothirds, and keep %s in its environment", id, route, secretVariable)
	}
	return err
}

// Fail calls Replica.Fail in a replica.
func (r *Remote) Fail(ctx context.Context, id int, how benchmarks.Failure) error {
	_, err := r.send(ctx, id, command{Fail: how})
	return err
}

// Heal calls Replica.Heal in a replica.
func (r *Remote) Heal(ctx context.Context, id int) error {
	_, err := r.send(ctx, id, command{Heal: true})
	return err
}

// Effects returns how often faults have changed something since the newest call of Fail, or since the start with
// --liar. It counts frames that were dropped, delayed, altered or invented, syncs that were held, and steps of the
// clock. Heal keeps the count. It stays 0 if the fault had no occasion, as when a backup is to delay its proposals.
func (r *Remote) Effects(ctx context.Context, id int) (uint64, error) {
	got, err := r.send(ctx, id, command{})
	return got.Effects, err
}

// Counters returns what a replica's process has done since it began. Syncs and LogBytes are 0 if the program supplies
// its own log.
func (r *Remote) Counters(ctx context.Context, id int) (benchmarks.Counters, error) {
	got, err := r.send(ctx, id, command{})
	return got.Counters, err
}

// Memory calls benchmarks.ProcessMemory in a replica's process.
func (r *Remote) Memory(ctx context.Context, id int) (benchmarks.Memory, error) {
	got, err := r.send(ctx, id, command{Memory: true})
	return got.Memory, err
}

func (r *Remote) send(ctx context.Context, id int, c command) (got reply, err error) {
	c.Secret = r.secret
	body, err := json.Marshal(c)
	if err == nil {
		body, err = r.Admin(ctx, id, http.MethodPost, route, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &got)
	}
	switch {
	case err != nil:
		return got, fmt.Errorf("control replica %d: %w", id, err)
	case got.Unsupported:
		return got, fmt.Errorf("replica %d: %w%s", id, errors.ErrUnsupported, strings.TrimPrefix(got.Err, errors.ErrUnsupported.Error()))
	case got.Err != "":
		return got, fmt.Errorf("replica %d: %s", id, got.Err)
	}
	return got, nil
}
