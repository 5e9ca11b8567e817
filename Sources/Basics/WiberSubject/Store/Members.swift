/// The subscriptions to one subject or pattern.
///
/// Nearly all subjects have one subscription, which needs no allocation.
enum Members: Sendable {
    case none
    case one(SubscriptionID)
    indirect case many(SubjectMatches)

    var isEmpty: Bool {
        switch self {
        case .none: true
        case .one, .many: false
        }
    }

    /// The steps of serving the subscriptions, counted no further than it takes to exceed `most`.
    func weight(most: Int) -> Int {
        switch self {
        case .none: return 0
        case .one: return 1
        case .many(let matches):
            return matches.queues.prefix(max(0, most) + 1).reduce(matches.plain.count) {
                $0 + $1.members.count + $1.name.count / 64
            }
        }
    }

    /// The most steps that an insertion or a removal needs to shift the other subscriptions.
    func stepsOfChange(queue: [UInt8]?) -> Int {
        guard case .many(let matches) = self else { return 0 }
        guard let queue else { return matches.plain.count / 64 }
        return (matches.queue(named: queue)?.members.count ?? 0) / 64 + matches.queues.count / 32
    }

    /// Adds a subscription, or returns `false` if it is already present.
    mutating func insert(_ id: SubscriptionID, queue: [UInt8]?) -> Bool {
        if isEmpty, queue == nil {
            self = .one(id)
            return true
        }
        var matches = take()
        let isNew = matches.insert(id, queue: queue)
        put(matches)
        return isNew
    }

    /// Removes a subscription, or returns `false` if it is not present.
    mutating func remove(_ id: SubscriptionID, queue: [UInt8]?) -> Bool {
        var matches = take()
        let isRemoved = matches.remove(id, queue: queue)
        put(matches)
        return isRemoved
    }

    /// Moves the lists out, so that they are uniquely referenced and can change without a copy.
    private mutating func take() -> SubjectMatches {
        defer { self = .none }
        switch self {
        case .none: return SubjectMatches()
        case .one(let id): return SubjectMatches(plain: [id])
        case .many(let matches): return matches
        }
    }

    private mutating func put(_ matches: SubjectMatches) {
        if matches.isEmpty {
            self = .none
        } else if matches.queues.isEmpty, matches.plain.count == 1 {
            self = .one(matches.plain[0])
        } else {
            self = .many(matches)
        }
    }
}

/// Merges the subscriptions of all subjects and patterns that match a message.
///
/// The lists are not copied if they come from a single source.
struct MatchCollector {
    private var matches = SubjectMatches()
    private var sourceCount = 0
    private var visitCount = 0

    /// The work so far and that of ``finish()``, in lookups or their equivalent.
    var steps: Int { visitCount + (sourceCount > 1 ? 2 * matches.count : 0) }

    mutating func add(_ members: Members) {
        visitCount += 1
        switch members {
        case .none: return
        case .one(let id): matches.plain.append(id)
        case .many(let found) where sourceCount == 0: matches = found
        case .many(let found):
            matches.plain.append(contentsOf: found.plain)
            matches.queues.append(contentsOf: found.queues)
        }
        sourceCount += 1
    }

    /// The merged subscriptions, sorted.
    consuming func finish() -> SubjectMatches {
        guard sourceCount > 1 else { return matches }
        matches.plain.sort { $0.rawValue < $1.rawValue }
        if matches.queues.count > 1 { joinQueues() }
        return matches
    }

    /// Merges the queue groups that have the same name.
    private mutating func joinQueues() {
        matches.queues.sort { $0.name.lexicographicallyPrecedes($1.name) }
        var joined: [QueueMatch] = []
        var joinedCount = 0
        for queue in matches.queues {
            if joinedCount > 0, joined[joinedCount - 1].name == queue.name {
                joined[joinedCount - 1].members.append(contentsOf: queue.members)
            } else {
                joined.append(queue)
                joinedCount += 1
            }
        }
        for index in joined.indices {
            joined[index].members.sort { $0.rawValue < $1.rawValue }
        }
        matches.queues = joined
    }
}

/// Finds out whether exactly one plain subscription matches a subject.
struct OnlyMatch {
    private(set) var id: SubscriptionID?
    private var isEmpty = true

    mutating func add(_ members: Members) {
        switch members {
        case .none: return
        case .one(let found): id = isEmpty ? found : nil
        case .many: id = nil
        }
        isEmpty = false
    }
}
