// Package cli is the command line of a replica. The command twothirds, the ABCI adapter's command and every program
// that calls twothirds.Main share its flags, signals, exit statuses and subcommands. It does not import the adversary.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/base/limits"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/server/interrupt"
)

// Exit codes: 0 success, 1 a check failed, 2 invalid usage, 3 a run was not deterministic.
const (
	ExitFailed  = 1
	ExitUsage   = 2
	ExitNondetr = 3
	// ExitTransient asks a service manager to start the process again. It is EX_TEMPFAIL of sysexits.h.
	ExitTransient = 75
	// ExitInterrupted is the exit code that shells report for a process ended by SIGINT.
	ExitInterrupted = 130
)

// ExitError is an error with an exit code. If its text is empty, everything was already printed.
type ExitError struct {
	Code int
	Text string
}

func (e *ExitError) Error() string { return e.Text }

// Usage turns an error in a user's input into one with exit code ExitUsage.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &ExitError{ExitUsage, err.Error()}
}

// ShowHelp runs a command that only has subcommands. Without a RunE, cobra would not check the arguments, and a
// misspelled subcommand would print the help and succeed.
func ShowHelp(cmd *cobra.Command, _ []string) error { return cmd.Help() }

// Main runs a command until it ends or is interrupted, and exits with its status.
func Main(root *cobra.Command, args []string) {
	limits.LimitHeap()
	limits.GatherGarbage()
	root.SetArgs(args)
	var cmd *cobra.Command
	stoppedBy, err := interrupt.Run(context.Background(), func(ctx context.Context) (err error) {
		cmd, err = root.ExecuteContextC(ctx)
		return err
	})
	if stoppedBy == syscall.SIGPIPE { // A reader such as head has seen enough, which needs no message.
		os.Exit(interrupt.Status(stoppedBy))
	}
	status := conclude(root, cmd, err)
	if stoppedBy == syscall.SIGHUP { // A supervisor must not take this for a stop that it has asked for.
		status = interrupt.Status(stoppedBy)
	}
	os.Exit(status)
}

// Serve is the PreRun of a gateway. See [interrupt.Serve].
func Serve(*cobra.Command, []string) { interrupt.Serve() }

// Hangups returns the SIGHUPs on which a replica reloads its settings. They no longer stop the command, unless the
// replica is for development and its terminal has closed. stop closes the channel.
func Hangups(development bool) (hangups <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	interrupt.Reload(development)
	return c, func() {
		signal.Stop(c)
		close(c)
	}
}

// Run runs a command, prints its error and returns its exit status.
func Run(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	return conclude(root, cmd, err)
}

// conclude prints the error of cmd, which may contain text from files and peers, and returns its exit status.
func conclude(root, cmd *cobra.Command, err error) int {
	if err == nil {
		return 0
	}
	if e, ok := errors.AsType[*ExitError](err); ok {
		if e.Text != "" {
			fmt.Fprintln(root.ErrOrStderr(), root.Name()+":", quote.Lines(e.Text))
		}
		return e.Code
	}
	text := quote.Lines(err.Error())
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		fmt.Fprintln(root.ErrOrStderr(), root.Name()+":", text)
		return ExitFailed
	}
	fmt.Fprintf(root.ErrOrStderr(), "%s: %v\nRun '%s --help' for usage.\n", root.Name(), text, cmd.CommandPath())
	return ExitUsage
}
