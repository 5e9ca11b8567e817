/// The subscriptions to patterns with wildcards, as a trie with one token on each edge.
///
/// Nodes are numbered, the root is 0, and freed numbers are reused. One hash index for the entire
/// trie finds literal children by parent and token. The child for `*` has its own field, and `>`
/// has no node. A node without members or children is removed. Memory is released when only the
/// root is left.
///
/// Walks proceed level by level, without recursion. A match visits each node at most once, so its
/// cost is bounded by the total number of tokens in all patterns.
struct WildcardTrie: Sendable {
    private struct Node {
        /// Empty for `*`, and for the root.
        var token: [UInt8] = []
        var parent = 0
        /// The child for `*`, or 0 if there is none.
        var any = 0
        /// The number of children with a literal token.
        var literalCount = 0
        /// The subscriptions whose pattern ends at this node.
        var members = Members.none
        /// The subscriptions whose pattern ends with `>` after this node.
        var restMembers = Members.none

        var isEmpty: Bool {
            members.isEmpty && restMembers.isEmpty && any == 0 && literalCount == 0
        }
    }

    private let hash: KeyedHash
    private var nodes = [Node()]
    private var free: [Int] = []
    private var index = HashIndex()
    /// Advances with every change, which invalidates each ``PrefixMatch``.
    private var version: UInt64 = 1

    init(hash: KeyedHash) { self.hash = hash }

    /// The number of nodes in use, including the root.
    var nodeCount: Int { nodes.count - free.count }
    var isEmpty: Bool { nodeCount == 1 && nodes[0].isEmpty }

    /// Adds a subscription to a valid pattern, or returns `false` if it is already present.
    mutating func insert(
        _ id: SubscriptionID,
        _ pattern: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        version += 1
        var tokens = SubjectTokens(pattern)
        var node = 0
        while let token = tokens.next() {
            if token.isOnly(Subject.rest) {
                return nodes[node].restMembers.insert(id, queue: queue)
            }
            node = child(of: node, token) ?? addChild(of: node, token)
        }
        return nodes[node].members.insert(id, queue: queue)
    }

    /// Removes a subscription to a valid pattern, or returns `false` if it is not present.
    mutating func remove(
        _ id: SubscriptionID,
        _ pattern: UnsafeRawBufferPointer,
        queue: [UInt8]?
    ) -> Bool {
        version += 1
        var tokens = SubjectTokens(pattern)
        var node = 0
        while let token = tokens.next() {
            if token.isOnly(Subject.rest) {
                let isRemoved = nodes[node].restMembers.remove(id, queue: queue)
                prune(from: node)
                return isRemoved
            }
            guard let next = child(of: node, token) else { return false }
            node = next
        }
        let isRemoved = nodes[node].members.remove(id, queue: queue)
        prune(from: node)
        return isRemoved
    }

    /// The steps of an insertion or a removal, which shifts the pattern's other subscriptions.
    func stepsOfChange(_ pattern: UnsafeRawBufferPointer, queue: [UInt8]?) -> Int {
        var tokens = SubjectTokens(pattern)
        var node = 0
        while let token = tokens.next() {
            if token.isOnly(Subject.rest) {
                return nodes[node].restMembers.stepsOfChange(queue: queue)
            }
            guard let next = child(of: node, token) else { return 0 }
            node = next
        }
        return nodes[node].members.stepsOfChange(queue: queue)
    }

    /// Shows `visit` the members of all patterns that match a subject without empty tokens.
    ///
    /// `visit` is called once for each node on the way, and ends the walk by returning `false`.
    func walk(_ subject: UnsafeRawBufferPointer, visit: (Members) -> Bool) {
        var tokens = SubjectTokens(subject)
        var level = [0]
        var nextLevel: [Int] = []
        while !level.isEmpty, let token = tokens.next() {
            for node in level {
                guard visit(nodes[node].restMembers) else { return }
                if nodes[node].any != 0 { nextLevel.append(nodes[node].any) }
                if let next = literalChild(of: node, token) { nextLevel.append(next) }
            }
            swap(&level, &nextLevel)
            nextLevel.removeAll(keepingCapacity: true)
        }
        for node in level where !visit(nodes[node].members) { return }
    }

    /// Returns the matching patterns, or `nil` at an empty token or where the walk would fork.
    func matchOnePath(_ subject: UnsafeRawBufferPointer, _ last: inout PrefixMatch) -> OnlyMatch? {
        let lastStart = subject.lastIndex(of: UInt8(ascii: ".")).map { $0 + 1 } ?? 0
        guard lastStart < subject.count else { return nil }
        let prefix = UnsafeRawBufferPointer(rebasing: subject[..<lastStart])
        if let match = last.match(after: prefix, version: version) { return match }
        var tokens = SubjectTokens(subject)
        var only = OnlyMatch()
        var current: Int? = 0
        var dependsOnLastToken = false
        while let token = tokens.next() {
            guard !token.isEmpty else { return nil }
            dependsOnLastToken = current.map { nodes[$0].literalCount > 0 } ?? false
            guard let node = current else { continue }
            only.add(nodes[node].restMembers)
            current = literalChild(of: node, token)
            guard nodes[node].any != 0 else { continue }
            guard current == nil else { return nil }
            current = nodes[node].any
        }
        if let current { only.add(nodes[current].members) }
        if !dependsOnLastToken { last.keep(only, after: prefix, version: version) }
        return only
    }

    // MARK: Tests for any match

    /// Returns whether any pattern matches, and adds the cost of its lookups to `steps`.
    func hasMatch(_ subject: UnsafeRawBufferPointer, steps: inout Int) -> Bool {
        var path: (node: Int, tokens: SubjectTokens)? = (0, SubjectTokens(subject))
        var forks: [(node: Int, tokens: SubjectTokens)] = []
        while case (let node, var tokens)? = path.take() ?? forks.popLast() {
            guard let token = tokens.next() else {
                if nodes[node].members.isEmpty { continue }
                return true
            }
            steps += 1 + token.count / 32
            guard nodes[node].restMembers.isEmpty else { return true }
            path = literalChild(of: node, token).map { ($0, tokens) }
            guard nodes[node].any != 0 else { continue }
            let any = (nodes[node].any, tokens)
            if path == nil { path = any } else { forks.append(any) }
        }
        return false
    }

    // MARK: Nodes

    private func child(of node: Int, _ token: UnsafeRawBufferPointer) -> Int? {
        guard token.isOnly(Subject.any) else { return literalChild(of: node, token) }
        return nodes[node].any == 0 ? nil : nodes[node].any
    }

    private func literalChild(of parent: Int, _ token: UnsafeRawBufferPointer) -> Int? {
        guard nodes[parent].literalCount > 0 else { return nil }
        return index.find(hash(token, salt: UInt64(parent))) { number in
            nodes[number].parent == parent && token.isEqual(to: nodes[number].token)
        }
    }

    private mutating func addChild(of parent: Int, _ token: UnsafeRawBufferPointer) -> Int {
        let number = free.popLast() ?? nodes.count
        if number == nodes.count { nodes.append(Node()) }
        nodes[number].parent = parent
        if token.isOnly(Subject.any) {
            nodes[parent].any = number
        } else {
            nodes[number].token = Array(token)
            nodes[parent].literalCount += 1
            index.insert(hash(token, salt: UInt64(parent)), number)
        }
        return number
    }

    /// Removes a node if it is empty, and then each ancestor that becomes empty.
    private mutating func prune(from start: Int) {
        var number = start
        while number != 0, nodes[number].isEmpty {
            let parent = nodes[number].parent
            if nodes[number].token.isEmpty {
                nodes[parent].any = 0
            } else {
                nodes[parent].literalCount -= 1
                let hashed = nodes[number].token.withUnsafeBytes { hash($0, salt: UInt64(parent)) }
                index.remove(hashed, number)
            }
            nodes[number] = Node()
            free.append(number)
            number = parent
        }
        if nodeCount == 1 { forgetFreeNodes() }
    }

    private mutating func forgetFreeNodes() {
        nodes = [nodes[0]]
        free = []
    }
}
