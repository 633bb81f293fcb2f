package refound

// Intercept has each change to the disk made by a function.
func (d *Directory) Intercept(change func(step func() error) error) { d.files.Change = change }
