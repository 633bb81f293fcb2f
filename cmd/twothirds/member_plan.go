package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/addrbook"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/base/quote"
	"github.com/twothirds-bft/twothirds/internal/protocol/plan"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/quorum"
)

// memberEdit is a subcommand that writes a plan. Its arguments may be repeated, to make several edits in one plan.
type memberEdit struct {
	name, args, short string
	edit              func(p *plan.Plan, x *memberArgs) error // nil for cancel, which has no arguments
}

// memberArgs holds the arguments of one edit.
type memberArgs struct {
	id      message.ReplicaID
	key     message.PublicKey
	address string
	power   uint64
}

func (x *memberArgs) newcomer(p *plan.Plan) message.Member {
	return message.Member{ID: p.NextID(), Key: x.key, Power: x.power, Address: x.address}
}

func replaceMember(p *plan.Plan, x *memberArgs) error { return p.Replace(x.id, x.newcomer(p)) }

var memberEdits = []memberEdit{
	{"add", "KEY ADDRESS", "Plan to add members", func(p *plan.Plan, x *memberArgs) error { return p.Add(x.newcomer(p)) }},
	{"remove", "ID", "Plan to remove members", func(p *plan.Plan, x *memberArgs) error { return p.Remove(x.id) }},
	{"replace", "ID KEY ADDRESS", "Plan to replace members by new ones with the same power", replaceMember},
	{"power", "ID=N", "Plan to set voting powers; 0 makes a member an observer", func(p *plan.Plan, x *memberArgs) error { return p.Power(x.id, x.power) }},
	{"move", "ID ADDRESS", "Plan to change the addresses of members", func(p *plan.Plan, x *memberArgs) error { return p.Move(x.id, x.address) }},
	{"cancel", "", "Plan to cancel all other plans, by a change to the same members", nil},
}

// parse returns the arguments of each edit. power is that of new members.
func (e *memberEdit) parse(args []string, power uint64) (all []memberArgs, err error) {
	kinds := strings.Fields(e.args)
	if e.edit == nil {
		return nil, nil
	}
	if len(args) == 0 || len(args)%len(kinds) != 0 {
		return nil, fmt.Errorf("expected %s, once or several times, but got %s", e.args, cli.Count(len(args), "argument"))
	}
	for group := range slices.Chunk(args, len(kinds)) {
		x := memberArgs{power: power}
		for i, text := range group {
			if err := x.set(kinds[i], text); err != nil {
				return nil, err
			}
		}
		all = append(all, x)
	}
	return all, nil
}

func (x *memberArgs) set(kind, text string) (err error) {
	switch kind {
	case "KEY":
		x.key, err = memberKey(text)
	case "ADDRESS":
		x.address, err = setup.MemberAddress(text)
	case "ID=N":
		id, power, _ := strings.Cut(text, "=")
		if x.power, err = strconv.ParseUint(power, 10, 64); err != nil {
			return fmt.Errorf("%q: expected a member's id and its power, such as 3=1", text)
		}
		return x.set("ID", id)
	default:
		id, err := strconv.ParseUint(text, 10, 32)
		x.id = message.ReplicaID(id)
		if err != nil {
			return fmt.Errorf("%q is not a member's id; 'twothirds member list' prints the ids", text)
		}
	}
	return err
}

// memberKey returns a public key that is given as text, or in a file with the public or the private key.
func memberKey(text string) (message.PublicKey, error) {
	if _, err := os.Stat(text); err == nil {
		key, err := setup.ReadPublicKey(text)
		if err != nil {
			err = fmt.Errorf("key %s: %w", text, err)
		}
		return key, err
	}
	key, err := crypto.ReadPublic(text)
	if err != nil {
		err = fmt.Errorf("KEY is neither an existing file nor a public key: %w", err)
	}
	return key, err
}

func (o *memberOptions) editCommand(e memberEdit) *cobra.Command {
	var file string
	var apply bool
	var power uint64
	cmd := &cobra.Command{
		Use: fmt.Sprintf("%s %s [%[2]s]...", e.name, e.args), Short: e.short,
		Long: e.short + ".\n\nThe command writes a plan file, and changes the cluster only with --apply.",
		RunE: func(cmd *cobra.Command, args []string) error {
			edits, err := e.parse(args, power)
			if err != nil {
				return err
			}
			cluster, err := setup.ReadCluster(o.genesis)
			if err != nil {
				return cli.Usage(err)
			}
			return o.connected(cmd, cluster, func(a *admin) error {
				p, err := a.makePlan(&e, edits, file)
				if err != nil {
					return cli.Usage(err)
				}
				if err := a.checkVotes(cmd.Context()); err != nil {
					return err
				}
				if err := a.bindPlan(p); err != nil {
					return err
				}
				if err := o.signPlan(cmd, cluster, p, file, !apply); err != nil || !apply {
					return err
				}
				return a.apply(cmd.Context(), p, file)
			})
		},
	}
	if strings.Contains(e.args, "KEY") {
		cmd.Long += "\nKEY is the new replica's public key, or a file with its public or private key. The replica gets an unused id."
	}
	if e.args == "" {
		cmd.Long += "\nAnyone can still submit a plan's next step until the cancellation takes effect. If apply then reports\n" +
			"'another change', look at 'member list' and cancel again. Earlier steps stay, so remove any needless observer."
	}
	if e.name == "add" {
		cli.Number(cmd, &power, "power", 1, 0, quorum.PowerMax, "voting power of each new member; 0 adds observers")
	}
	file = "plan.toml"
	if e.edit == nil {
		cmd.Use, cmd.Args, file = e.name, cobra.NoArgs, "cancel.toml"
	}
	cmd.Flags().StringVar(&file, "out", file, "plan file to write")
	cmd.Flags().BoolVar(&apply, "apply", false, "also apply the plan; needs enough keys in --key")
	o.keyFlag(cmd)
	o.applyFlags(cmd, "have the voters sign that the plan applies even if members are not ready or fault tolerance is lost")
	return cmd
}

// makePlan returns the plan of some edits. It fails if writing it to file would destroy anything but an obsolete plan.
func (a *admin) makePlan(e *memberEdit, edits []memberArgs, file string) (*setup.Plan, error) {
	history := a.cluster.Epochs
	if _, err := os.Lstat(file); err == nil {
		old, err := a.cluster.ReadPlan(file)
		if err != nil {
			return nil, fmt.Errorf("%s exists and is not a valid plan of this cluster; delete it, or choose another file with --out", file)
		}
		if done, err := old.Done(history); err == nil && done < len(old.Steps) {
			return nil, fmt.Errorf("%s holds an unfinished plan; finish it with 'twothirds member apply %s', delete it, or choose another file with --out; "+
				"signed copies of it stay valid until 'twothirds member cancel' or another change takes effect", file, quote.Shell(file))
		}
	}
	p := plan.New(history)
	if e.edit == nil {
		steps, err := p.Cancel()
		return &setup.Plan{From: history, Steps: steps}, err
	}
	for i := range edits {
		if err := e.edit(p, &edits[i]); err != nil {
			return nil, err
		}
	}
	steps, err := p.Steps()
	if err != nil {
		return nil, err
	}
	// A new member may take the address of one that leaves, as when a machine has lost its disk.
	after := steps[len(steps)-1].After
	final, at := after.List(), addrbook.Next(a.cluster.Members, after)
	for i, m := range final {
		for _, other := range final[:i] {
			if genesis.SameAddress(configfile.Address(at[m.Key]), configfile.Address(at[other.Key])) {
				return nil, fmt.Errorf("replicas %d and %d would both be at %s; give each member its own host or port", other.ID, m.ID, at[m.Key])
			}
		}
	}
	return &setup.Plan{From: history, Steps: steps}, nil
}

// bindPlan refuses a new plan that weakens the cluster unless it is forced, and binds its steps together (spec G15).
func (a *admin) bindPlan(p *setup.Plan) error {
	if err := weakens(p, 0); err != nil && !a.force {
		return fmt.Errorf("%w; %s", err, forceAdvice)
	}
	plan.Bind(p.Steps, a.force)
	return nil
}

const forceAdvice = "add a member first, give the members more equal powers, or pass --force"

// weakens returns an error if a step from the given one on leaves the cluster less tolerant of faults than it was
// before the plan.
func weakens(p *setup.Plan, from int) error {
	for i := from; i < len(p.Steps); i++ {
		if what := p.Steps[i].Weakens(p.From.Members()); what != "" {
			return fmt.Errorf("refused: after step %d %s", i+1, what)
		}
	}
	return nil
}
