extension TopicConfiguration {
    /// A rule that maps the subjects that match a pattern to other subjects.
    public struct Transform: Hashable, Sendable {
        /// The pattern; empty for all subjects.
        public var source: ByteString
        /// The template of the new subject; empty to keep the subject.
        public var destination: ByteString

        /// Creates a rule without validating it.
        public init(source: ByteString = "", destination: ByteString = "") {
            self.source = source
            self.destination = destination
        }
    }

    /// The publication of stored messages to core subscribers.
    public struct Republish: Equatable, Sendable {
        /// Selects the messages, and gives the subject on which they are published.
        public var transform: Transform
        /// Whether the payload is replaced with a `Nats-Msg-Size` header.
        public var isHeadersOnly = false

        /// Creates the setting.
        public init(_ transform: Transform = Transform()) { self.transform = transform }
    }

    /// A consumer of an origin, which selects the messages of a copy and tracks its progress.
    public struct OriginConsumer: Equatable, Sendable {
        /// The consumer's name.
        public var name: ByteString
        /// The value of `deliver_subject`, which is only echoed.
        public var deliverSubject: ByteString

        /// Creates the setting without validating it.
        public init(name: ByteString = "", deliverSubject: ByteString = "") {
            self.name = name
            self.deliverSubject = deliverSubject
        }
    }

    /// A topic from which a mirror or a source copies messages.
    public struct Origin: Equatable, Sendable {
        /// Whether a copy acknowledges the messages of an external work queue or interest stream.
        ///
        /// The meta log stores these numbers (docs/design/copies.md#external-origins).
        public enum Mode: UInt8, Sendable {
            /// It does, unless it is the mirror of a remote. An update keeps the earlier mode.
            case standard = 0
            /// It does, even as the mirror of a remote.
            case consuming = 1
            /// It does not, and the origin keeps no messages for it.
            case passive = 2

            /// Creates the mode that a user has chosen; `nil` is no choice.
            public init(consumes: Bool?) {
                self = consumes.map { $0 ? .consuming : .passive } ?? .standard
            }
        }

        /// The topic's name.
        public var name: ByteString
        /// The name of the remote that has the topic; empty for this cluster
        /// (docs/design/copies.md#external-origins).
        public var remote: ByteString = ""
        /// The prefix of an imported JetStream API that has the topic; empty if there is none.
        public var importPrefix: ByteString = ""
        /// The start of the subject on which an external origin delivers; empty for the default.
        public var deliverPrefix: ByteString = ""
        /// The effect of the copy on an external origin.
        public var mode = Mode.standard
        /// The first sequence to copy; 0 for the oldest message.
        public var startSequence: UInt64 = 0
        /// The time of the first message to copy, unless there is a start sequence; zero for any.
        public var startTime = Timestamp.zero
        /// The pattern of the subjects to copy; empty for all, or if there are transforms.
        public var filter: ByteString = ""
        /// The subjects to copy, and their new subjects.
        public var transforms: [Transform] = []
        /// The consumer that a user has created for the copy, if there is one.
        public var consumer: OriginConsumer?

        /// Creates an origin whose messages are all copied.
        public init(name: ByteString = "") { self.name = name }

        /// Whether the topic is in another cluster or another account.
        public var isRemote: Bool { !remote.isEmpty || !importPrefix.isEmpty }

        /// Whether the settings forbid the copy to change an origin in another cluster.
        public var isPassive: Bool { mode == .passive }

        /// The deliver prefix with one dot at its end, or `$JS.` if there is none.
        public var deliverStart: ByteString {
            let hasDot = deliverPrefix.utf8.last == UInt8(ascii: ".")
            return deliverPrefix.isEmpty ? "$JS." : hasDot ? deliverPrefix : "\(deliverPrefix)."
        }

        /// The value of `external.api`; empty if the topic is in the same account.
        ///
        /// `$JS.<name>.API` names a remote, unless the account imports an API with that prefix.
        public var apiPrefix: ByteString {
            get { remote.isEmpty ? importPrefix : "$JS.\(remote).API" }
            set {
                let tokens = newValue.utf8.split(separator: UInt8(ascii: ".")).map {
                    ByteString(bytes: $0)
                }
                let isDomain =
                    tokens.count == 3 && tokens[0] == "$JS" && tokens[2] == "API"
                    && TopicConfiguration.isPlainName(tokens[1].utf8)
                (remote, importPrefix) = isDomain ? (tokens[1], "") : ("", newValue)
            }
        }
        /// The topic's name, which follows that of its remote and a slash if it has one.
        public var fullName: ByteString { isRemote ? "\(remote)\(importPrefix)/\(name)" : name }

        /// The rules of which a message must match one to be copied; there is at least one.
        ///
        /// If a consumer selects the messages, those that no transform matches keep their subjects.
        public var rules: [Transform] {
            guard !transforms.isEmpty else { return [Transform(source: filter)] }
            return consumer == nil ? transforms : transforms + [Transform()]
        }

        /// Identifies the origin among those of one topic, by its name, rules and consumer.
        ///
        /// The log stores this number, which is a 64-bit FNV-1a hash.
        public var key: UInt64 {
            var texts = rules.flatMap { [$0.source.isEmpty ? ">" : $0.source, $0.destination] }
            if let consumer { texts.append(consumer.name) }
            let bytes = ([fullName] + texts).map(\.utf8).joined(separator: [UInt8(ascii: "\n")])
            return bytes.reduce(0xcbf2_9ce4_8422_2325) {
                ($0 ^ UInt64($1)) &* 0x100_0000_01b3
            }
        }
    }

    /// The settings that rename, republish and copy messages
    /// (docs/design/copies.md#logged-positions).
    public struct Copying: Equatable, Sendable {
        /// Changes the subject of a message before it is stored.
        public var transform: Transform?
        /// Publishes each message once it is committed.
        public var republish: Republish?
        /// The topic whose messages this one repeats with the same sequences and timestamps.
        public var mirror: Origin?
        /// The topics whose messages are appended to this one.
        public var sources: [Origin] = []
        /// Whether the mirror answers direct gets while its origin cannot
        /// (docs/design/copies.md#stand-in-mirrors).
        public var isMirrorDirect = false

        /// The maximum number of sources.
        public static let sourcesMax = 512
        /// The maximum number of transforms of one origin.
        public static let transformsMax = 256

        /// Creates the settings of a topic that copies nothing.
        public init() {}

        /// The mirror's origin, or the sources.
        public var origins: [Origin] { mirror.map { [$0] } ?? sources }
        /// The origins that are in the same cluster and account.
        public var localOrigins: [Origin] { origins.filter { !$0.isRemote } }
        /// Whether the topic is a mirror or has sources.
        @inlinable public var hasOrigins: Bool {
            if case .some = mirror { true } else { !sources.isEmpty }
        }

        /// Changes the mirror's origin, or each source.
        public mutating func updateOrigins(_ change: (inout Origin) -> Void) {
            if var origin = mirror {
                change(&origin)
                mirror = origin
            }
            for index in sources.indices { change(&sources[index]) }
        }

        /// Keeps the mode of each origin that `old` has too, unless these settings choose another.
        public mutating func inheritModes(of old: Copying) {
            let modes = Dictionary(old.origins.map { ($0.key, $0.mode) }) { first, _ in first }
            updateOrigins { origin in
                guard origin.isRemote, origin.mode == .standard, let mode = modes[origin.key] else {
                    return
                }
                origin.mode = mode
            }
        }
    }

    /// Whether the topic repeats another one, and so accepts no publishes.
    @inlinable public var isMirror: Bool {
        // A comparison with `nil` would copy the origin.
        if case .some = stream.copying.mirror { true } else { false }
    }

    /// Whether messages arrive with their sequences and timestamps, as in a restore or a mirror.
    public var importsMessages: Bool { isInert || isMirror }
}
