package cli

import (
	"fmt"
	"os"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
)

// ReloadCommand sends a signal, so that the operating system decides who may reload a replica.
func ReloadCommand(program string) *cobra.Command {
	return &cobra.Command{
		Use:   "reload PID",
		Short: "Make a running replica reload its lists of keys and of avoided members",
		Long: `Send SIGHUP to the replica with this process id, for containers that have no kill command. There the id is usually 1.

The replica reloads client_keys, client_keys_dir, allow_any_client, backup_keys, max_clients and avoid, and logs the
outcome. This command does not wait for that. A process that does not handle SIGHUP, such as a gateway, is ended by it.`,
		Example: "  kubectl exec POD -- " + program + " node reload 1",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			pid, err := strconv.ParseInt(args[0], 10, 32)
			if err != nil || pid < 1 { // the others would address groups of processes
				return fmt.Errorf("%q is not a process id", args[0])
			}
			if int(pid) == os.Getpid() {
				return fmt.Errorf("process %d is this command itself; run it in the replica's container, and not in a new one", pid)
			}
			process, err := os.FindProcess(int(pid))
			if err == nil {
				err = process.Signal(syscall.SIGHUP)
			}
			if err != nil {
				return &ExitError{ExitFailed, fmt.Sprintf("send SIGHUP to process %d: %v; check the id, and run this command as the replica's user", pid, err)}
			}
			fmt.Fprintf(cmd.OutOrStdout(), "Sent SIGHUP to process %d. The replica logs whether it has accepted the new settings.\n", pid)
			return nil
		},
	}
}
