package workload

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/state/signed"
)

func newUsers(t *testing.T, count int) *Users {
	u, err := NewUsers("shop", count)
	require.NoError(t, err)
	return u
}

func template(context.Context) ([]byte, error) { return []byte("{user}:{n}"), nil }

func TestUsersSignAndFillInLines(t *testing.T) {
	u := newUsers(t, 2)
	numbers := map[crypto.PublicKey]int{u.keys[0].Public(): 1, u.keys[1].Public(): 2}
	signers := map[crypto.PublicKey]bool{}
	for n := uint64(1); n <= 64; n++ {
		op, err := u.Operations(template)(t.Context())
		require.NoError(t, err)
		e, err := signed.Parse(op)
		require.NoError(t, err)
		require.Equal(t, "shop", e.Deployment)
		require.Equal(t, n, e.Nonce)
		require.Equal(t, fmt.Sprintf("%d:%d", numbers[e.User], n), string(e.Payload))
		signers[e.User] = true
	}
	require.Len(t, signers, 2)

	query, err := u.Queries(template)(t.Context())
	require.NoError(t, err)
	require.Regexp(t, "^[12]:64$", string(query))

	u.Verbatim = true
	op, err := u.Operations(template)(t.Context())
	require.NoError(t, err)
	require.Contains(t, string(op), " {user}:{n} ")
}

// registry accepts each payload once, and fails at "break".
type registry struct {
	taken map[string]bool
	trace string // a semicolon ends each batch
}

func (r *registry) DoAll(_ context.Context, ops [][]byte) (results [][]byte, errs []error) {
	for _, op := range ops {
		if e, err := signed.Parse(op); err == nil {
			op = e.Payload
		}
		result := "+"
		switch {
		case string(op) == "break":
			errs = append(errs, io.ErrClosedPipe)
		case r.taken[string(op)]:
			result = "-taken"
		}
		results = append(results, []byte(result))
		r.taken[string(op)] = true
		r.trace += string(op)
	}
	r.trace += ";"
	return results, errs
}

func TestSetup(t *testing.T) {
	two := newUsers(t, 2)
	for name, c := range map[string]struct {
		users                 *Users
		lines, trace, warning string
		err                   error
	}{
		"every user":      {users: two, lines: "a{user}\nb{user}", trace: "a1a2;b1b2;", warning: "^$"},
		"some refused":    {users: two, lines: "a\nb{user}", trace: "aa;b1b2;", warning: "refused 1 of 4 .*taken"},
		"all refused":     {users: two, lines: "a\na\nb", trace: "aa;aa;", err: ErrRefused}, //nolint:dupword // The line is repeated.
		"without users":   {lines: "{n}\n{n}\nb", trace: "{n};{n};b;", warning: "refused 1 of 3"},
		"a client failed": {lines: "break\nb", trace: "break;", err: io.ErrClosedPipe},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "setup")
			require.NoError(t, os.WriteFile(file, []byte(c.lines), 0o600))
			lines, err := ReadAll(t.Context(), file, "text", t.Output())
			require.NoError(t, err)
			r := &registry{taken: map[string]bool{}}
			var warnings strings.Builder

			err = Setup{Lines: lines, Users: c.users, Warnings: &warnings}.Run(t.Context(), r)

			require.ErrorIs(t, err, c.err)
			require.Equal(t, c.trace, r.trace)
			require.Regexp(t, c.warning, warnings.String())
		})
	}
}

func TestAdministratorGivesToEachUser(t *testing.T) {
	s := Setup{Users: newUsers(t, 2)}
	s.Users.Admin = newUsers(t, 1).keys[0]

	ops, err := s.operations([]byte("{admin} give {key} before {next-key}"))

	require.NoError(t, err)
	require.Len(t, ops, 2)
	for i, op := range ops {
		e, err := signed.Parse(op)
		require.NoError(t, err)
		require.Equal(t, s.Users.Admin.Public(), e.User)
		require.Equal(t, fmt.Sprintf("give %x before %x", s.Users.keys[i].Public(), s.Users.keys[1-i].Public()), string(e.Payload))
	}
}
