// This file keeps the archives out of the module that users download. .ci/released also builds the applications with it.
module stored.example

go 1.27.0

require github.com/twothirds-bft/twothirds v0.0.0
