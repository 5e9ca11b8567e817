import Crypto
import Foundation
import NIOCore
import NIOHTTP1
import WiberConfig

/// A request to a bucket, which can be repeated without harm.
struct S3Request {
    var method: HTTPMethod
    /// The object's key; empty for the bucket itself.
    var key = ""
    var query: [String: String] = [:]
    /// Further headers, whose names are in lower case.
    var headers: [String: String] = [:]
    var body: ByteBuffer?
    /// The bytes to read, of which there is at least one.
    var range: Range<Int>?
    /// An element that every successful reply has; `nil` if the reply is not XML.
    var element: String?
    /// An error code that means that there is nothing left to do.
    var harmlessCode: String?
}

/// Signs and sends requests to one bucket, and repeats those that fail for a moment.
struct S3Client: Sendable {
    /// The longest pause before each retry, in microseconds; the shortest is half of it.
    private static let pauses: [UInt32] = [50_000, 250_000, 1_000_000]

    let address: S3Address
    let credentials: CredentialChain
    let transport: HTTPTransport

    /// Returns a successful reply.
    @discardableResult
    func send(_ request: S3Request) throws(RequestFailure) -> HTTPReply {
        try finish(request, start(request, isRetry: false))
    }

    /// Sends `count` requests, up to `width` at once, and returns the `ETag` of each reply.
    ///
    /// After a failure it waits for the requests under way, so that none overtakes a cleanup.
    @discardableResult
    func send(
        count: Int,
        width: Int,
        _ request: (Int) -> S3Request
    ) throws(RequestFailure) -> [String?] {
        var tags: [String?] = []
        var started: [(request: S3Request, reply: PendingReply)] = []
        defer { for other in started { _ = try? other.reply.wait() } }
        while tags.count < count {
            while started.count < width, tags.count + started.count < count {
                let next = request(tags.count + started.count)
                started.append((next, try start(next, isRetry: false)))
            }
            let oldest = started.removeFirst()
            tags.append(try finish(oldest.request, oldest.reply).headers.first(name: "ETag"))
        }
        return tags
    }

    private func start(_ request: S3Request, isRetry: Bool) throws(RequestFailure) -> PendingReply {
        let (path, query) = (address.path(of: request.key), SignatureV4.query(request.query))
        var headers = request.headers
        headers["host"] = address.endpoint.authority
        headers["range"] = request.range.map { "bytes=\($0.lowerBound)-\($0.upperBound - 1)" }
        if let body = request.body {
            // A bucket with Object Lock demands a checksum, and every server knows this one.
            let digest = body.withUnsafeReadableBytes { Data(Insecure.MD5.hash(data: $0)) }
            headers["content-md5"] = digest.base64EncodedString()
            headers["content-type"] =
                request.element == nil ? "application/octet-stream" : "application/xml"
        }
        let hash = (request.body ?? ByteBuffer()).withUnsafeReadableBytes { SignatureV4.hash($0) }
        let signature = SignatureV4(
            credentials: try credentials.current(),
            region: address.region,
            time: time(nil)
        )
        return transport.start(
            request.method,
            "\(address.endpoint)\(path)\(query.isEmpty ? "" : "?")\(query)",
            headers: signature.sign(
                request.method.rawValue,
                path: path,
                query: query,
                headers: headers,
                payloadHash: hash
            ),
            body: request.body,
            range: request.range,
            isUrgent: request.range != nil && !isRetry
        )
    }

    private func finish(
        _ request: S3Request,
        _ first: PendingReply
    ) throws(RequestFailure) -> HTTPReply {
        var (pending, pauses) = (first, Self.pauses[...])
        let deadline = ContinuousClock.now + .seconds(20)
        while true {
            do throws(RequestFailure) {
                return try check(pending.wait(), of: request)
            } catch {
                guard error.isTransient, ContinuousClock.now < deadline,
                    let pause = pauses.popFirst()
                else { throw error }
                usleep(.random(in: pause / 2...pause))
            }
            pending = try start(request, isRetry: true)
        }
    }

    private func check(
        _ reply: HTTPReply,
        of request: S3Request
    ) throws(RequestFailure) -> HTTPReply {
        // The range starts at or after the end of the object.
        if reply.status == 416, request.range != nil { return HTTPReply(status: reply.status) }
        // CompleteMultipartUpload sends the status 200 before it knows its result.
        let isComplete = request.element.map {
            reply.xml.all("Error").isEmpty && !reply.xml.all($0).isEmpty
        }
        if reply.isSuccess, isComplete ?? true { return reply }
        if reply.errorCode == request.harmlessCode { return reply }
        var failure = RequestFailure(reply, from: address, hiding: try? credentials.current())
        if failure.code == "ExpiredToken", credentials.expire() { failure.isTransient = true }
        throw failure
    }
}
