package broker

// Nodes do not run on Windows (server.Start).

func ownCPU() float64       { return 0 }
func kernelRelease() string { return "" }
