package main

import (
	"testing"

	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
)

func TestMain(m *testing.M) { longtest.RunWithSlow(m, "^(TestRules|TestCluster|TestUpgrade)$") }
