package setup

// FetchAddress is what a start does if the replica's address is not on this machine.
var FetchAddress = (*Node).fetchAddress
