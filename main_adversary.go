//go:build twothirds_adversary

package twothirds

import "github.com/twothirds-bft/twothirds/internal/lab/inject"

func init() {
	hooks = append(hooks, inject.Hook)
	instrument = inject.Attach
}
