package statetest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/twothirds-bft/twothirds/internal/server/storeprobe"
	"github.com/twothirds-bft/twothirds/state"
)

var getenvCall = regexp.MustCompile(`(?:Getenv|LookupEnv)\("(\w+)"\)`)

// variablesOf returns the environment variables to vary. A process cannot see which ones it reads, so these are the
// usual ones, and those that the source files beside Apply and beside the test name. Files of tests count only if they
// have Apply.
func variablesOf(rules state.Config) []string {
	names := []string{"HOME", "HOSTNAME", "LOGNAME", "USER"}
	own, _, _ := storeprobe.Source(rules.Apply)
	for _, dir := range []string{".", filepath.Dir(own)} {
		files, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the test may run without its source
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") && filepath.Base(file) != filepath.Base(own) {
				continue
			}
			source, _ := os.ReadFile(file)
			for _, match := range getenvCall.FindAllSubmatch(source, -1) {
				names = append(names, string(match[1]))
			}
		}
	}
	return names
}

// Variables implements storeprobe.Scripted. The runs take turns with values that parse as different types.
func (c *checker) Variables() map[string]string {
	values := []string{"1", "7", "true", "7s", ""}
	variables := make(map[string]string)
	for _, name := range c.variables {
		variables[name] = values[c.current%len(values)]
	}
	return variables
}
