extension Mutant {
    #if Mutants
    /// The active mutant, which is set once at startup.
    ///
    /// SAFETY: the process has only one thread at that time.
    nonisolated(unsafe) package static var active: Mutant?

    /// Whether this build has mutants.
    package static let areBuilt = true

    /// Whether this mutant is the active one.
    package var isOn: Bool { Self.active == self }
    #else
    /// Whether this build has mutants.
    package static let areBuilt = false

    /// Whether this mutant is the active one, which is never the case in this build.
    @inlinable @inline(__always)
    package var isOn: Bool { false }
    #endif
}
