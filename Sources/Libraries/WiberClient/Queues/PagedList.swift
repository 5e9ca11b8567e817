/// A list that the client requests page by page, while the application reads it.
///
/// The list is not a snapshot. Reading throws if its task is cancelled, so that a part cannot pass
/// for the whole.
public struct PagedList<Element: Sendable>: AsyncSequence, Sendable {
    /// Some elements, and the position of the next page; `nil` after the last one.
    typealias Page = (elements: [Element], next: UInt64?)

    /// Reads the list from its start.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private let list: PagedList
        private var unread: ArraySlice<Element> = []
        private var position: UInt64? = 0

        fileprivate init(_ list: PagedList) { self.list = list }

        /// Waits for the next element; `nil` at the end.
        @concurrent public mutating func next() async throws -> Element? {
            try await next(isolation: nil)
        }

        /// Waits for the next element, without leaving the caller's actor.
        public mutating func next(isolation: isolated (any Actor)?) async throws -> Element? {
            while unread.isEmpty, let start = position {
                let page: Page = try await list.page(start)
                if let next = page.next, next <= start {
                    throw WiberError(.protocolViolation, "The server repeats a page of the list.")
                }
                (unread, position) = (page.elements[...], page.next)
            }
            return unread.popFirst()
        }
    }

    let page: @Sendable (_ from: UInt64) async throws -> Page

    /// Starts reading at the first element.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }
}
