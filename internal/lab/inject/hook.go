package inject

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/adversary/liar"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/pbft"
)

// Attach opens the control channel of a replica if the environment has the entry of a Remote. Otherwise it leaves the
// replica alone.
func Attach(n *setup.Node) { new(server).attach(n) }

// Hook is a cli.Hook that acts like Attach, and adds the flag --liar.
func Hook(cmd *cobra.Command) func(*setup.Node) error {
	s := new(server)
	cmd.Flags().StringVar(&s.liar, "liar", "", "for tests, make this replica Byzantine with a behaviour such as equivocate or when(view>=2,compose(bases,withhold)); see 'twothirds list behaviours'")
	return func(n *setup.Node) error {
		if s.liar != "" {
			b, err := liar.Parse(s.liar)
			if err != nil {
				return fmt.Errorf("--liar %q: %w; run 'twothirds list behaviours' for the valid ones", s.liar, err)
			}
			s.corrupt = s.behave(func(*lie) liar.Behaviour { return *b })
		}
		s.attach(n)
		return nil
	}
}

func (s *server) attach(n *setup.Node) {
	s.secret = os.Getenv(secretVariable)
	if s.liar != "" || s.secret != "" {
		n.Instruments = s
	}
}

// Configure implements setup.Instruments.
func (s *server) Configure(cfg *pbft.Config) error {
	log := cmp.Or(cfg.Logger, slog.Default())
	if s.liar != "" {
		log.Warn("this replica is Byzantine because --liar is set", "replica", cfg.Self)
	}
	if s.secret != "" {
		log.Warn("the admin address accepts injected faults because "+secretVariable+" is set", "replica", cfg.Self)
	}
	return s.Replica.Configure(cfg)
}
