/// The settings for a new bucket, or the changes to an existing one.
package struct BucketRequest: RequestDocument {
    package static let example = #"{"name":"config","history":5,"ttl":"24h","max_bytes":"1GiB"}"#

    package let name, description: String?
    /// A duration or a size with its unit, or `none`.
    package let ttl, markerTtl, maxBytes, maxValueSize: String?
    package let history: Int?
    package let replicas: UInt64?
    package let compressed: Bool?
}

/// A bucket's state, and those of its settings that have a value.
package struct BucketReport: Document {
    /// The contents of a bucket.
    package enum Kind: String, NamedCases { case kv, object }

    package var kind = Kind.kv
    package var name = ""
    package var topic = ""
    package var created = ""
    package var replicas = 1
    package var compressed = false
    package var sealed = false
    package var messages: UInt64 = 0
    package var bytes: UInt64 = 0
    /// The size of one replica on disk, if it is known; not in the response to a change.
    package var diskBytes: UInt64?
    package var lastRevision: UInt64 = 0
    package var history, maxBytes, maxValueSize: Int?
    package var ttlMs, markerTtlMs: UInt64?
    package var description, leader: String?

    package init() {}
}

/// The buckets of an account.
package struct BucketList: Document {
    package let buckets: [BucketReport]

    package init(buckets: [BucketReport]) { self.buckets = buckets }
}

/// One revision of a key.
package struct KeyRevision: Document {
    /// The kind of write.
    package enum Operation: String, NamedCases { case put, delete, purge }

    package var key = ""
    package var revision: UInt64 = 0
    package var time = ""
    package var operation = Operation.put
    package var size = 0
    /// The value or its start, as text if it is UTF-8, and otherwise in Base64.
    package var data, dataBase64: String?

    package init() {}
}

/// Some of a bucket's keys.
package struct KeyPage: Document {
    package let bucket: BucketReport
    package let total: Int
    package let keys: [KeyRevision]

    package init(bucket: BucketReport, total: Int, keys: [KeyRevision]) {
        self.bucket = bucket
        self.total = total
        self.keys = keys
    }
}

/// The revisions of a key, oldest first.
package struct KeyHistory: Document {
    package let revisions: [KeyRevision]

    package init(revisions: [KeyRevision]) { self.revisions = revisions }
}

/// A new value, as either `data` or `data_base64`.
package struct KeyPut: RequestDocument {
    package static let example = #"{"data":"dark","revision":3}"#

    package let data, dataBase64: String?
    /// The revision that the key must have, or 0 if it must not exist.
    package let revision: UInt64?
}

/// The revision of a write to a key.
package struct KeyReceipt: Document {
    package let revision: UInt64

    package init(revision: UInt64) { self.revision = revision }
}

/// An object in a list.
package struct ObjectSummary: Document {
    /// The target of a link.
    package struct Link: Document {
        package let bucket: String
        /// Empty in a link to a whole bucket.
        package let name: String

        package init(bucket: String, name: String) {
            self.bucket = bucket
            self.name = name
        }
    }

    package var name = ""
    package var size: UInt64 = 0
    package var chunks: UInt64 = 0
    package var time = ""
    package var deleted = false
    package var description, sha256: String?
    package var link: Link?

    package init() {}
}

/// Some of a bucket's objects.
package struct ObjectPage: Document {
    package let bucket: BucketReport
    package let total: Int
    package let objects: [ObjectSummary]

    package init(bucket: BucketReport, total: Int, objects: [ObjectSummary]) {
        self.bucket = bucket
        self.total = total
        self.objects = objects
    }
}

/// An object that has been stored.
package struct UploadReceipt: Document {
    package let name: String
    package let size: UInt64
    package let sha256: String

    package init(name: String, size: UInt64, sha256: String) {
        self.name = name
        self.size = size
        self.sha256 = sha256
    }
}
