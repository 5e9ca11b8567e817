extension TopicConfiguration {
    /// The constraints on which nodes may have a replica of a topic.
    public struct Placement: Equatable, Sendable {
        /// The tags that each of the nodes must have.
        public var tags: [String]
        /// A tag key, such as `zone`, whose value must differ between all replicas.
        ///
        /// A node without this key gets no replica.
        public var spread: String?

        /// Creates a placement, which by default allows every node.
        public init(tags: [String] = [], spread: String? = nil) {
            self.tags = tags
            self.spread = spread
        }

        /// Whether the placement allows every node.
        public var isAnywhere: Bool { tags.isEmpty && spread == nil }

        /// Whether the tags and the spread key are valid.
        public var isValid: Bool {
            NodeTag.refusal(of: tags) == nil && spread.map(NodeTag.isValidKey) ?? true
        }

        /// Whether a node with these tags is eligible, regardless of where the other replicas are.
        public func allows(_ nodeTags: [String]) -> Bool {
            tags.allSatisfy(nodeTags.contains)
                && spread.map { NodeTag.value(of: $0, in: nodeTags) != nil } ?? true
        }
    }

    /// Limits beyond which a publish is refused; unlike retention, a quota deletes nothing.
    public struct Quota: Equatable, Sendable {
        /// The maximum total size of message bodies in bytes, or `nil` for no limit.
        public var bytes: UInt64?
        /// The maximum number of messages, or `nil` for no limit.
        public var messages: UInt64?

        /// Creates a quota, which by default has no limits.
        public init(bytes: UInt64? = nil, messages: UInt64? = nil) {
            self.bytes = bytes
            self.messages = messages
        }

        /// Whether neither limit is set.
        public var isUnlimited: Bool { bytes == nil && messages == nil }
    }
}
