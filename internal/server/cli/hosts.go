package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/base/origin"
)

// Hosts is the value of the flag --allow-host.
type Hosts []string

// Add declares the flag.
func (h *Hosts) Add(cmd *cobra.Command) {
	cmd.Flags().Var(h, "allow-host", "`name` that a proxy passes on in the Host header to a port on loopback; may be repeated")
}

// Context returns a context with which a replica's admin server answers at these hosts.
func (h *Hosts) Context(ctx context.Context) context.Context { return origin.WithHosts(ctx, *h) }

// Set implements pflag.Value.
func (h *Hosts) Set(list string) error {
	names := strings.Split(list, ",")
	if err := origin.CheckNames(names...); err != nil {
		return err
	}
	*h = append(*h, names...)
	return nil
}

// String implements pflag.Value.
func (h *Hosts) String() string { return strings.Join(*h, ",") }

// Type implements pflag.Value.
func (*Hosts) Type() string { return "strings" }
