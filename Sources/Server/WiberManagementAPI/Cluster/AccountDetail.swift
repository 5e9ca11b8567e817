/// The use of one of an account's limits on storage.
package struct AccountStorage: Document {
    /// `max_disk` or `max_memory`.
    package let setting: String
    /// The tier's number of replicas; `nil` if the account has no tiers, so that each replica counts.
    package let replicas: Int?
    /// The size of the messages as the limit counts it, and the limit.
    package let usedBytes, limitBytes: UInt64
    /// The fill level up to 100, which is higher than the messages' if other data fills the account.
    package let percent: Int

    /// Whether the account refuses publishes, or is about to.
    package var isAlmostFull: Bool { percent >= 90 }

    package init(
        setting: String,
        replicas: Int?,
        usedBytes: UInt64,
        limitBytes: UInt64,
        percent: Int
    ) {
        self.setting = setting
        self.replicas = replicas
        self.usedBytes = usedBytes
        self.limitBytes = limitBytes
        self.percent = percent
    }
}

/// One element of `/api/accounts`.
package struct AccountSummary: Document {
    package let name: String
    /// False if the account was removed from the configuration, and still has topics.
    package let configured: Bool
    package let system, jetstream: Bool
    package let topics, messages, bytes: UInt64
    /// The limits on storage that apply to a topic; `nil` if there are none.
    package var storage: [AccountStorage]?
}

/// The document at `/api/account`.
package struct AccountDetail: Document {
    /// The limits of the topics that have one number of replicas.
    package struct Tier: Document {
        package let replicas: Int
        package let limits: [String: UInt64]

        package init(replicas: Int, limits: [String: UInt64]) {
            self.replicas = replicas
            self.limits = limits
        }
    }

    /// The kind of an export or an import.
    package enum Kind: String, NamedCases { case stream, service }

    /// A subject that other accounts may import.
    package struct Export: Document {
        @OneOf<Kind> package var type = ""
        package var subject = ""
        /// `nil` if every account may import.
        package var accounts: [String]?

        package init() {}
    }

    /// A subject from another account.
    package struct Import: Document {
        @OneOf<Kind> package var type = ""
        package var subject = ""
        package var account = ""
        package var localSubject = ""
        package var invalid = false

        package init() {}
    }

    package let name: String
    package let configured, system, jetstream: Bool
    package let topics, messages, bytes: UInt64
    package let storage: [AccountStorage]?
    package var connections = 0
    /// The nodes whose connections are missing.
    package var unreachable: [String] = []
    /// The limits that are set.
    package var limits: [String: UInt64] = [:]
    package var tiers: [Tier] = []
    package var exports: [Export] = []
    package var imports: [Import] = []

    /// Takes an account's figures from a list, which lacks it if a reload has just removed it.
    package init(_ name: String, among accounts: [AccountSummary]) {
        let summary = accounts.first { $0.name == name }
        self.name = name
        configured = summary?.configured ?? false
        system = summary?.system ?? false
        jetstream = summary?.jetstream ?? false
        topics = summary?.topics ?? 0
        messages = summary?.messages ?? 0
        bytes = summary?.bytes ?? 0
        storage = summary?.storage
    }
}
