// This target has no interface. It acts when the test program starts.
