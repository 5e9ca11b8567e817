import WiberBase

extension WALScan {
    /// Discards the log from its first corrupt batch on, for ``Mutant/rotCutAsTorn``.
    mutating func cutAtRot() {
        let oldest = found.last?.header.oldestGeneration ?? 0
        let rotten = found.firstIndex {
            $0.header.generation >= oldest && (try? isComplete($0)) == false
        }
        if let rotten { found.removeSubrange(rotten...) }
    }
}
