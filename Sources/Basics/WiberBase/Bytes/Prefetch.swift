import CWiber

/// Starts to load memory that will soon be read, so that several cache misses overlap.
package func prefetch(_ address: UnsafeRawPointer) { wiber_prefetch(address) }
