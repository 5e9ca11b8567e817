import ArgumentParser
import WiberClient
import WiberConfig
import WiberOperations

/// The settings that both kinds of bucket have.
struct BucketOptions: ParsableArguments {
    @Option(help: "A description of the bucket.") var description: String?
    @Option(help: "Delete entries older than this, such as 24h, or none.", transform: Self.duration)
    var ttl: Duration?
    @Option(
        help: ArgumentHelp(
            "Refuse writes beyond this size, such as 1GiB, or none.",
            valueName: "size"
        ),
        transform: Self.size
    )
    var maxBucketSize: UInt64?
    @Option(
        help: ArgumentHelp(
            "The number of nodes that store the bucket. (default: 3, or 1 with fewer nodes)",
            valueName: "n"
        ),
        transform: Self.positive
    )
    var replicas: UInt64?
    @Flag(inversion: .prefixedNo, help: "Compress the data on disk.") var compress: Bool?

    var settings: BucketSettings {
        var settings = BucketSettings()
        settings.description = description
        settings.timeToLive = ttl
        settings.sizeMax = maxBucketSize
        settings.replicas = replicas
        settings.isCompressed = compress
        return settings
    }

    static func name(_ text: String) throws -> String {
        guard Bucket.isValidName(text) else {
            throw ValidationError("Invalid name: \(Bucket.nameRule)")
        }
        return text
    }

    /// Parses a duration, and `none` as zero.
    static func duration(_ text: String) throws -> Duration {
        guard let nanoseconds = isNone(text) ? 0 : Quantities.nanoseconds(text) else {
            throw ValidationError("Use a duration such as 30s, 15m or 7d.")
        }
        return .nanoseconds(nanoseconds)
    }

    /// Parses a size into bytes, and `none` into 0.
    static func size(_ text: String) throws -> UInt64 {
        guard let bytes = isNone(text) ? 0 : Quantities.bytes(text) else {
            throw ValidationError("Use a size such as 512KiB or 10GiB.")
        }
        return bytes
    }

    static func positive(_ text: String) throws -> UInt64 {
        guard let number = UInt64(text), number > 0 else {
            throw ValidationError("Use a whole number from 1.")
        }
        return number
    }

    private static func isNone(_ text: String) -> Bool { ["none", "0", "-1"].contains(text) }
}

/// The settings of a key-value bucket.
struct KeyValueOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("Keep this many revisions of each key. (default: 1)", valueName: "n"),
        transform: Self.history
    )
    var history: Int?
    @OptionGroup var common: BucketOptions
    @Option(
        help: ArgumentHelp("Refuse larger values, such as 64KiB, or none.", valueName: "size"),
        transform: BucketOptions.size
    )
    var maxValueSize: UInt64?
    @Option(
        help: ArgumentHelp(
            "Tell watchers when a key expires, with a marker that stays this long.",
            valueName: "ttl"
        ),
        transform: BucketOptions.duration
    )
    var markerTtl: Duration?

    var settings: BucketSettings {
        var settings = common.settings
        settings.history = history
        settings.valueSizeMax = maxValueSize
        settings.markerTimeToLive = markerTtl
        return settings
    }

    private static func history(_ text: String) throws -> Int {
        guard let count = Int(text), (1...Bucket.Configuration.historyMax).contains(count) else {
            throw ValidationError(
                "Use a whole number from 1 to \(Bucket.Configuration.historyMax)."
            )
        }
        return count
    }
}

/// The argument that names a bucket.
struct BucketName: ParsableArguments {
    @Argument(help: ArgumentHelp("The bucket.", valueName: "bucket"), transform: BucketOptions.name)
    var name: String
}
