import ArgumentParser
import WiberAdminClient

/// The verbs that `wiber kv` and `wiber object` share.
struct BucketActions {
    let kind: BucketKind
    let client: ClientOptions

    func add(_ name: String, _ settings: BucketSettings) throws {
        try with(name) { bucket in
            let status = try bucket.create(settings)
            let replicas = Units.count(status.replicas, "replica")
            client.report("Created \(bucket) with \(replicas).", status.fields)
        }
    }

    func edit(_ name: String, _ changes: BucketSettings, _ confirmation: Confirmation) throws {
        guard changes != BucketSettings() else {
            throw ValidationError("Pass at least one setting to change.")
        }
        try with(name) { bucket in
            if changes.deletesData(of: try bucket.status()) {
                let action = "delete the entries of \(bucket) that exceed the new limits"
                try confirmation.require(to: action, output: client.output)
            }
            client.report("Updated \(bucket).", try bucket.update(changes).fields)
        }
    }

    func delete(_ name: String, _ confirmation: Confirmation) throws {
        try with(name) { bucket in
            let size = Units.bytes(try bucket.status().size)
            let action = "permanently delete \(bucket) with all of its contents (\(size))"
            try confirmation.require(to: action, output: client.output)
            try bucket.delete()
            client.report("Deleted \(bucket).")
        }
    }

    func describe(_ name: String) throws {
        try with(name) { bucket in
            let status = try bucket.status()
            switch client.output {
            case .json: Terminal.printJSON(status.fields)
            case .text: DetailSection.print(Self.sections(status))
            }
        }
    }

    func list(namesOnly: Bool) throws {
        try client.withSession { session in
            let buckets = try Bucket.all(kind, in: session)
            let heading = ["BUCKET", "MESSAGES", "SIZE", "TTL", "REPLICAS", "DESCRIPTION"]
            let rows = buckets.map { bucket in
                [
                    bucket.name, Units.count(bucket.messages), Units.bytes(bucket.size),
                    Self.duration(bucket.timeToLive) ?? "-", "\(bucket.replicas)",
                    bucket.description,
                ]
            }
            Listing(
                columns: [.text, .number, .number, .number, .number, .text],
                heading: heading,
                whenEmpty: "There are no \(kind.noun)s. Create one with"
                    + " `wiber \(kind.rawValue) add NAME`."
            ).print(rows, json: buckets.map(\.fields), namesOnly: namesOnly, as: client.output)
        }
    }

    /// Connects, and runs `body` with the named bucket.
    func with(_ name: String, _ body: (Bucket) throws -> Void) throws {
        try client.withSession { try body(try Bucket(kind, name, in: $0)) }
    }

    private static func sections(_ bucket: BucketStatus) -> [[String]] {
        let hasKeys = bucket.kind == .keyValue
        let configuration: [DetailSection.Row] = [
            ("Bucket", bucket.name),
            ("Description", bucket.description.isEmpty ? nil : bucket.description),
            (
                "History",
                hasKeys && bucket.history > 0 ? Units.count(bucket.history, "revision") : nil
            ),
            ("TTL", duration(bucket.timeToLive) ?? "none"),
            ("Marker TTL", duration(bucket.markerTimeToLive)),
            ("Maximum size", size(bucket.sizeMax) ?? "none"),
            ("Maximum value size", size(bucket.valueSizeMax)),
            ("Replicas", "\(bucket.replicas)"),
            ("Compressed", bucket.isCompressed ? "yes" : "no"),
            ("Sealed", bucket.isSealed ? "yes" : nil),
        ]
        let state: [DetailSection.Row] = [
            ("Topic", bucket.topic),
            ("Leader", bucket.leader),
            ("Messages", Units.count(bucket.messages)),
            ("Size", Units.bytes(bucket.size)),
            ("Last revision", hasKeys ? Units.count(bucket.lastRevision) : nil),
        ]
        return [
            DetailSection.lines("Configuration", configuration),
            DetailSection.lines("State", state),
        ]
    }

    private static func duration(_ nanoseconds: UInt64) -> String? {
        nanoseconds == 0 ? nil : Units.duration(milliseconds: nanoseconds / 1_000_000)
    }

    private static func size(_ bytes: UInt64) -> String? { bytes == 0 ? nil : Units.bytes(bytes) }
}

extension ClientOptions {
    /// Connects to the JetStream API, and runs a command as ``guarded(_:)`` does.
    func withSession(_ body: (JetStreamSession) throws -> Void) throws {
        try guarded { try body(try JetStreamSession(servers: server, name: "wiber")) }
    }

    /// Prints the result of a change.
    func report(_ text: String, _ fields: [String: Any] = ["status": "done"]) {
        switch output {
        case .text: Terminal.say(Terminal.safe(text))
        case .json: Terminal.printJSON(fields)
        }
    }
}
