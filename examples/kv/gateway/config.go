package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/kv"
)

// Doer executes operations on the cluster. A *client.Client implements it. Do must be safe for up to Config.ConnsMax
// concurrent calls and must return soon after ctx has ended. It may keep op, which is never modified.
//
// If the operation may still be executed, the error must wrap a *client.UnknownOutcomeError or a
// *pbft.UnknownOutcomeError. The gateway reports other errors as "not executed", except for client.ErrForgotten, which
// it reports as "no result".
type Doer interface {
	Do(ctx context.Context, op []byte) (result []byte, err error)
}

// Resolver is an optional interface of a Doer, which waits for the outcome of an operation that ended with an unknown
// outcome. A *client.Client implements it. With a Resolver, a connection stays open after such an operation, and later
// commands wait for its outcome.
type Resolver interface {
	Resolve(ctx context.Context, e *client.UnknownOutcomeError) (result []byte, err error)
}

var _ Resolver = (*client.Client)(nil)

// Reader answers queries, which are operations that change nothing (see kv.Store.Query). A *client.Client implements
// it. The answer must reflect every operation that has completed before the call. In all other respects Read has the
// contract of Doer.Do. After client.ErrNoQuery or client.ErrTooLarge, the gateway passes the query to Do.
type Reader interface {
	Read(ctx context.Context, query []byte) (answer []byte, err error)
}

var _ Reader = (*client.Client)(nil)

// Defaults of Config.
const (
	DefaultTimeout  = 30 * time.Second
	DefaultConnsMax = 256
)

// connsCeiling is the upper limit of ConnsMax. It catches mistyped values.
const connsCeiling = 1 << 16

// ErrConfig is wrapped by the errors of Config.Validate.
var ErrConfig = errors.New("gateway: invalid configuration")

// Config configures a gateway. Only Doer is required.
type Config struct {
	// Doer executes operations. The gateway does not close it.
	Doer Doer
	// Reader answers reads without ordering them, and is usually the same client as Doer. If it is nil, reads go to
	// Doer, even if that has a Read method. For answers that are too long for a read, the client needs a
	// client.Config.QueryOperation that returns its argument.
	Reader Reader
	// Timeout is the longest time from the arrival of a command to its reply. Many clients send a command again after a
	// few seconds without a reply, and it may then be executed twice, so Timeout should be shorter than theirs. Default
	// 30 s.
	Timeout time.Duration
	// ConnsMax is the maximum number of connections. Further ones are refused with an error. If it exceeds the window
	// of the client, 1024 by default, connections may wait for each other. Default 256.
	ConnsMax int
	// OpBytesMax is the maximum size of an operation, which holds the commands of a pipeline. Set it to Genesis.OpBytes
	// if that is lower than the default, kv.OpBytesMax.
	OpBytesMax int
	// Status optionally returns the names and values that INFO lists in its Cluster section. It is called concurrently
	// and should return quickly.
	Status func() [][2]string
	// Logger receives the gateway's log messages. Default slog.Default().
	Logger *slog.Logger
}

// Validate returns an error that wraps ErrConfig for the first invalid field.
func (c *Config) Validate() error {
	switch {
	case c.Doer == nil:
		return fmt.Errorf("%w: Doer is nil; set it to a client of the cluster", ErrConfig)
	case c.Timeout < 0:
		return fmt.Errorf("%w: Timeout is negative", ErrConfig)
	case c.OpBytesMax < 0:
		return fmt.Errorf("%w: OpBytesMax is negative", ErrConfig)
	case c.ConnsMax < 0 || c.ConnsMax > connsCeiling:
		return fmt.Errorf("%w: ConnsMax is %d, want 1 to %d, or 0 for the default", ErrConfig, c.ConnsMax, connsCeiling)
	}
	return nil
}

func (c Config) withDefaults() Config {
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.ConnsMax == 0 {
		c.ConnsMax = DefaultConnsMax
	}
	if c.OpBytesMax == 0 {
		c.OpBytesMax = kv.OpBytesMax
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return c
}
