package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/lab/harness"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
)

const placeHelp = `--app names a program that runs a replica, or the directory of its main package, which is built with the tags
of GOFLAGS. The program gets the command line of twothirds.Main, 'node --config {config}', unless you pass
other arguments after --, as for a server on twothirds.Open or twothirds.Run.
In them, {config} is a replica's node.toml, {dir} its directory, {id} its id and {out} a directory that
disk faults do not touch. Keep all data in {dir}.
The replicas use their clocks as if trust_clock were set, and admit any client. They run on loopback, in --namespaces,
or on --hosts.
See docs/hosts.md.

With --hosts, your ssh configuration applies, except for its options for interactive logins and forwarding.
Options that you pass with -o in --ssh take precedence. Login scripts must not read input or start another
shell. Pass --temp-dir if the temporary directory is in memory or forbids executables. A host that loses its
connection removes its processes and mounts within five minutes.
`

// placeFlags say which program the replicas run, and where.
type placeFlags struct {
	place       harness.Place
	app, ssh    string
	initialData string
}

func (p *placeFlags) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.app, "app", "", "`program` of the replicas, or the directory of its Go main package (default: the built-in application)")
	cmd.Flags().BoolVar(&p.place.Namespaces, "namespaces", false, "run each replica in a network namespace; needs Linux and root")
	cli.InitialData(cmd, &p.initialData, "the cluster of --app")
	p.hostFlags(cmd)
}

// hostFlags declares the flags that clean has too.
func (p *placeFlags) hostFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	cli.Words(cmd, &p.place.Hosts, "hosts", "ssh `destinations` of the replicas, each [USER@]HOST or [USER@]HOST=ADDRESS")
	f.StringVar(&p.ssh, "ssh", "", "ssh `command` with its options, in which quotes group words (default: ssh)")
	f.StringVar(&p.place.Agent, "agent", "", "twothirds `binary` of this version for the hosts' platform (default: this program)")
	f.StringVar(&p.place.Dir, "temp-dir", "", "`directory` on each host for the files of runs (default: its temporary directory)")
}

// given reports whether the flags name a program or a place.
func (p *placeFlags) given() bool {
	return p.app != "" || p.place.Namespaces || len(p.place.Hosts) > 0 || p.ssh != "" || p.place.Agent != ""
}

// config returns the Place, Program and Args of a cluster. args are the command's arguments.
func (p *placeFlags) config(cmd *cobra.Command, args []string) (cfg harness.Config, err error) {
	cfg = harness.Config{Place: p.place, Program: p.app, InitialData: p.initialData}
	if at := cmd.ArgsLenAtDash(); at >= 0 {
		cfg.Args = args[at:]
	}
	if cmd.Flags().Changed("hosts") && len(p.place.Hosts) == 0 {
		return cfg, errors.New("--hosts is empty")
	}
	if cfg.Place.SSH, err = splitWords(p.ssh); err != nil {
		return cfg, fmt.Errorf("--ssh: %w", err)
	}
	return cfg, cfg.Place.Validate()
}

var (
	quotedPattern = regexp.MustCompile(`'([^']*)'|"([^"]*)"`)
	wordPattern   = regexp.MustCompile(`(?:[^\s'"]|` + quotedPattern.String() + `)+`)
)

// splitWords splits a command at the spaces outside quotes. It expands nothing.
func splitWords(line string) (words []string, err error) {
	if strings.TrimSpace(wordPattern.ReplaceAllString(line, "")) != "" {
		return nil, fmt.Errorf("a quote in %q is not closed", line)
	}
	for _, word := range wordPattern.FindAllString(line, -1) {
		words = append(words, quotedPattern.ReplaceAllString(word, "$1$2"))
	}
	return words, nil
}

func cleanCommand() *cobra.Command {
	var p placeFlags
	cmd := &cobra.Command{
		Use: "clean", Short: "Remove what killed runs of bench and chaos have left", Args: cobra.NoArgs,
		Long: `Remove the processes, mounts, control groups and files that your killed runs of bench and chaos have left.
Pass the same --hosts, --ssh, --agent and --temp-dir as to those runs, and the --dir of bench as --temp-dir.
Live runs, and the data that a failed run has kept, stay, unless that run's host crashed or its agent was killed.

Name all hosts the first time, because a later clean leaves the data on a host that you omitted. Delete that
data yourself, and also the directory twothirds-bench-* of a killed bench of the built-in application on loopback.
clean finds processes only on Linux, and nothing on Windows.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, err := p.config(cmd, args)
			if err != nil {
				return err
			}
			removed, err := harness.Clean(cmd.Context(), cfg.Place)
			for _, what := range removed {
				fmt.Fprintln(cmd.OutOrStdout(), "Removed", what)
			}
			if len(removed) == 0 && err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), "Nothing to remove.")
			}
			return failed(cmd.Context(), err)
		},
	}
	p.hostFlags(cmd)
	return cmd
}

func agentCommand() *cobra.Command {
	return &cobra.Command{
		Use: "agent DIR", Short: "Serve bench or chaos on an ssh host", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return failed(cmd.Context(), harness.ServeAgent(cmd.Context(), args[0]))
		},
	}
}
