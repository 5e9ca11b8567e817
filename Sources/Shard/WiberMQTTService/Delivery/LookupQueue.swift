/// A linked list of lookups, oldest first, which any lookup can leave in constant time.
///
/// The queue does not keep its lookups alive, because freeing a long chain would overflow the stack.
struct LookupQueue {
    private(set) unowned var first: RetainedLookup?
    private unowned var last: RetainedLookup?

    mutating func append(_ lookup: RetainedLookup) {
        if let last { last.later = lookup } else { first = lookup }
        (lookup.earlier, last) = (last, lookup)
    }

    /// Removes a lookup, and returns whether it was in the queue.
    mutating func remove(_ lookup: RetainedLookup) -> Bool {
        let (earlier, later) = (lookup.earlier, lookup.later)
        guard earlier != nil || first === lookup else { return false }
        if let earlier { earlier.later = later } else { first = later }
        if let later { later.earlier = earlier } else { last = earlier }
        (lookup.earlier, lookup.later) = (nil, nil)
        return true
    }
}
