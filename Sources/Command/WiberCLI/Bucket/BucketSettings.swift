import WiberClient

/// The settings that a command line gives for a new bucket, or its changes to an existing one.
///
/// `nil` keeps the default or the current value. A limit of zero means that there is none.
struct BucketSettings: Equatable {
    var description: String?
    var history: Int?
    var timeToLive: Duration?
    var markerTimeToLive: Duration?
    var valueSizeMax: UInt64?
    var sizeMax: UInt64?
    var replicas: UInt64?
    var isCompressed: Bool?

    func apply(to bucket: inout Bucket.Configuration) {
        if let description { bucket.description = description.isEmpty ? nil : description }
        if let history { bucket.history = history }
        if let timeToLive { bucket.maxAge = timeToLive == .zero ? nil : timeToLive }
        if let time = markerTimeToLive { bucket.markerTimeToLive = time == .zero ? nil : time }
        if let size = valueSizeMax { bucket.maxValueSize = size == 0 ? nil : Int(clamping: size) }
        if let size = sizeMax { bucket.maxBytes = size == 0 ? nil : Int(clamping: size) }
        if let replicas { bucket.replicas = Int(clamping: replicas) }
        if let isCompressed { bucket.isCompressed = isCompressed }
    }

    /// Whether applying the settings deletes data that the bucket would otherwise keep.
    func deletesData(of old: Bucket.Configuration) -> Bool {
        var new = old
        apply(to: &new)
        return new.history < old.history || Self.isLower(new.maxAge, than: old.maxAge)
            || Self.isLower(new.maxBytes, than: old.maxBytes)
    }

    private static func isLower<Limit: Comparable>(_ new: Limit?, than old: Limit?) -> Bool {
        guard let new else { return false }
        return old.map { new < $0 } ?? true
    }
}
