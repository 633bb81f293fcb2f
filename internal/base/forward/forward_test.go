package forward_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/internal/base/forward"
	"github.com/twothirds-bft/twothirds/transport"
	"github.com/twothirds-bft/twothirds/transport/tcp"
)

type wrapper struct{ transport.Endpoint }

// A new method of the transport must be forwarded, unless package pbft does not use it.
func TestMethodsAreKept(t *testing.T) {
	inner := new(tcp.Endpoint)
	kept := reflect.TypeOf(forward.Endpoint(wrapper{inner}, inner))
	var lost []string
	for m := range reflect.TypeOf(inner).Methods() {
		if _, ok := kept.MethodByName(m.Name); !ok {
			lost = append(lost, m.Name)
		}
	}
	require.Equal(t, []string{"Addr", "Changed", "SetClients"}, lost)
	require.NotImplements(t, (*forward.MemberSetter)(nil), forward.Endpoint(inner, wrapper{}), "the inner endpoint decides")
}
