extension Chunk {
    /// The number of messages that the chunk both adds and removes, as it does with remnants.
    public var remnantCount: UInt64 {
        guard header.count > 0, header.removalCount > 0 else { return 0 }
        let count = removals.reduce(UInt64(0)) { count, removal in
            let start = max(removal.first, header.baseSequence)
            return count &+ (max(removal.end, start).rawValue - start.rawValue)
        }
        return min(count, UInt64(header.count))
    }
}
