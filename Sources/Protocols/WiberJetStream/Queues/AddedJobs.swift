package import WiberBase
package import WiberJSON

/// The outcome of a request that has added the jobs of a ``JobSubmission``.
package struct AddedJobs: Equatable {
    package let tally: JobTally
    /// The ID of each job, in the order of the request; `nil` where it is not known.
    package let ids: [ByteString?]

    /// Combines the `given` ID of each job with the leader's reply, which has the `last` sequence.
    package init(_ tally: JobTally, last: Sequence, given: [ByteString?], usesUUIDs: Bool) {
        self.tally = tally
        // The reply does not say which jobs were duplicates, and so took no sequence.
        let isConsecutive: Bool = tally.duplicates == 0 && last.rawValue >= given.count
        ids = given.enumerated().map { index, id in
            guard !usesUUIDs else { return nil }
            guard id == nil, isConsecutive else { return id }
            let sequence: Sequence = Sequence(last.rawValue - UInt64(given.count - 1 - index))
            return ByteString(bytes: JobIdentity.generatedID(sequence))
        }
    }

    /// Writes the fields into an object that the caller has opened.
    package func write(into json: inout JSONWriter) {
        json.field("added", tally.added)
        json.field("duplicates", tally.duplicates)
        json.field("replaced", tally.replaced)
        json.array("ids", ids) { json, id in
            if let id { json.string(id) } else { json.null() }
        }
    }
}
