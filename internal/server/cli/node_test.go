package cli

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/storage"
)

func TestExitStatusOfAFailedStart(t *testing.T) {
	listening := func(cause error) error {
		return &configfile.Error{What: cause.Error(), Cause: &net.OpError{Op: "listen", Err: cause}}
	}
	for err, want := range map[error]int{
		listening(syscall.EADDRNOTAVAIL):           ExitTransient,
		listening(&net.DNSError{IsNotFound: true}): ExitTransient,
		listening(syscall.EACCES):                  ExitUsage,
		listening(&net.AddrError{}):                ExitUsage,
		syscall.EAGAIN:                             ExitTransient,
		storage.ErrLocked:                          ExitTransient,
		storage.ErrNotExist:                        ExitFailed,
	} {
		require.Equal(t, &ExitError{want, err.Error()}, NotStarted(err, false))
	}
}
