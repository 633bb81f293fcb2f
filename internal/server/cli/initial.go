package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// InitialData declares the flag --initial-data, which reads a file into data. The result does not depend on the file's
// line endings or byte-order mark. cluster says which cluster gets the data.
func InitialData(cmd *cobra.Command, data *string, cluster string) {
	cmd.Flags().Var(&initialData{data: data}, "initial-data", "text `file` with the application's initial data, for the genesis of "+cluster)
}

type initialData struct {
	path string
	data *string
}

func (d *initialData) String() string { return d.path }
func (d *initialData) Type() string   { return "string" }

func (d *initialData) Set(path string) error {
	raw, err := configfile.Open(path, configfile.Small)
	if err != nil {
		return err
	}
	text, err := configfile.Text(path, raw)
	if err != nil {
		return fmt.Errorf("%w (encode binary values in hexadecimal or base64)", err)
	}
	if text == "" { // The mistake would be permanent.
		return errors.New("the file is empty; omit the flag if the application needs no initial data")
	}
	d.path, *d.data = path, text
	return message.CheckInitialData(text)
}
