/// The current length of a bounded queue, which the simulator compares with its limit.
package struct QueueLimit {
    /// The items in the queue, as a plural noun.
    package let name: String
    package let count: Int
    package let limit: Int

    package init(_ name: String, _ count: Int, limit: Int) {
        self.name = name
        self.count = count
        self.limit = limit
    }
}
