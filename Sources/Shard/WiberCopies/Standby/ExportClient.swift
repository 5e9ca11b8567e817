import WiberBackup
import WiberBase
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// A way to the JetStream API of an account, in a primary or in this cluster.
protocol ExportClient: AnyObject {
    /// Sends a request, and calls `completion` once, unless the client is closed first.
    func ask(
        _ endpoint: String,
        _ payload: [UInt8],
        completion: @escaping (PrimaryClient.Response) -> Void
    )
}

/// All pages of a topic's outline.
struct FetchedOutline {
    /// The maximum number of pages.
    fileprivate static let pagesMax = 4_096

    /// The pages, of which there is at least one.
    fileprivate(set) var pages: [OutlineBlock] = []
    /// The responses that have their encodings.
    fileprivate(set) var payloads: [PrimaryClient.Payload] = []

    var head: OutlineBlock { pages[0] }

    /// The sequence after the last message that any page knows.
    var end: Sequence { pages.reduce(.zero) { max($0, $1.sequences.upperBound) } }

    /// The sorted ranges of the messages that exist.
    var live: [Range<Sequence>] { [head.sequences].subtracting(pages.flatMap(\.removed)) }
}

extension ExportClient {
    /// Fetches an outline, starting with the page that `query` asks for.
    func fetchOutline(
        of name: ByteString,
        _ query: ExportRequest,
        _ work: WorkMeter,
        after earlier: FetchedOutline = FetchedOutline(),
        completion: @escaping (Result<FetchedOutline, PrimaryFailure>) -> Void
    ) {
        var query = query
        query.isOutline = true
        ask(Endpoint.streamExport.path(name), ExportRequest.table.encode(query)) {
            [unowned self] response in
            do throws(PrimaryFailure) {
                let payload = try response.get()
                work.charge(bytes: 4 * payload.bytes.count)
                guard let page = try? OutlineBlock(Block.decode(payload.bytes[...])),
                    page.identity == earlier.pages.first?.identity ?? page.identity
                else { throw PrimaryFailure(.missing) }
                payload.lease.add(payload.bytes.count + 16 * page.removed.count)
                var outline = earlier
                outline.pages.append(page)
                outline.payloads.append(payload)
                guard outline.pages.count <= FetchedOutline.pagesMax else {
                    throw PrimaryFailure(.resources, "Its consumers and deletions are too many.")
                }
                var next = ExportRequest()
                next.removedFrom = page.nextRemoved.rawValue
                next.consumersFrom = page.consumers?.end ?? ""
                guard next.isContinuation else { return completion(.success(outline)) }
                fetchOutline(of: name, next, work, after: outline, completion: completion)
            } catch {
                completion(.failure(error))
            }
        }
    }
}

extension [Range<Sequence>] {
    /// The number of sequences in all ranges.
    var sequenceCount: UInt64 {
        reduce(0) { $0 + ($1.upperBound.rawValue - $1.lowerBound.rawValue) }
    }

    /// Returns the parts of these sorted ranges that none of the sorted `others` covers.
    func subtracting(_ others: Self) -> Self {
        var result: Self = []
        var rest = others[...]
        for range in self {
            var start = range.lowerBound
            while let other = rest.first, other.lowerBound < range.upperBound {
                if start < other.lowerBound { result.append(start..<other.lowerBound) }
                start = Swift.max(start, other.upperBound)
                if other.upperBound > range.upperBound { break }
                rest.removeFirst()
            }
            if start < range.upperBound { result.append(start..<range.upperBound) }
        }
        return result
    }
}
