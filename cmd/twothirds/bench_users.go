package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/benchmarks"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/lab/workload"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

const benchUsersHelp = `--setup names operations that are executed before the load, one line after the other.

If your application calls RequireSignatures, pass the name of its deployment as --sign-for. The lines are then
payloads: each of --users signs every line of --setup, and a random one signs each line of --ops. In lines
of text, {user} becomes the user's number, from 1, and {n} a number that rises with each operation.
With --admin-key, that key signs the lines of --setup that begin with {admin}, once for each user. In all lines,
{key} then becomes the user's public key, and {next-key} that of the next user.
`

const benchUsersMax = 1_000_000

// userFlags say who signs the operations of a user's application, and what they do before the load.
type userFlags struct {
	setup, deployment, adminKey string
	count                       int
}

func (u *userFlags) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&u.setup, "setup", "", "`file` with operations to execute before the load, in the format of --ops")
	cmd.Flags().StringVar(&u.deployment, "sign-for", "", "sign the lines of --setup and --ops as users of the deployment with this `name`")
	cmd.Flags().StringVar(&u.adminKey, "admin-key", "", "`file` with the key that signs the lines of --setup that begin with {admin}")
	cli.Number(cmd, &u.count, "users", 1000, 1, benchUsersMax, "number of users of --sign-for, each with a new key")
}

// addUsers lets users sign the load's operations, and reads the setup.
func (b *bench) addUsers(cmd *cobra.Command) (err error) {
	t := &b.target
	s := workload.Setup{Warnings: cmd.ErrOrStderr()}
	if t.users.deployment != "" {
		s.Users, err = workload.NewUsers(t.users.deployment, t.users.count)
		if err != nil {
			return fmt.Errorf("--sign-for: %w", err)
		}
		s.Users.Verbatim = t.workload.encoding != "text"
		b.load.Operation = s.Users.Operations(b.load.Operation)
		if b.load.Query != nil {
			b.load.Query = s.Users.Queries(b.load.Query)
		}
	}
	if t.users.adminKey != "" && s.Users != nil {
		s.Users.AdminNonce = uint64(time.Now().UnixMicro())
		s.Users.Admin, err = crypto.LoadKey(t.users.adminKey)
		if err != nil {
			return fmt.Errorf("--admin-key: %w", err)
		}
	}
	if t.users.setup == "" {
		return nil
	}
	s.Lines, err = workload.ReadAll(cmd.Context(), t.users.setup, t.workload.encoding, s.Warnings)
	if err != nil {
		return fmt.Errorf("--setup: %w", err)
	}
	t.setup = func(ctx context.Context, c *client.Client) error {
		err := s.Run(ctx, c)
		if errors.Is(err, workload.ErrRefused) {
			return fmt.Errorf("%w: %w", benchmarks.ErrLoad, err)
		}
		return err
	}
	return nil
}
