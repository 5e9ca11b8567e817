import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import Synchronization

/// A complete reply.
struct HTTPReply: Sendable {
    var status = 0
    var headers = HTTPHeaders()
    var body: [UInt8] = []

    var isSuccess: Bool { (200..<300).contains(status) }
}

/// Copies a reply's body into one array, and limits its size.
final class ReplyCollector: HTTPClientResponseDelegate {
    /// Closes the connection of a server that sends more than the requested range.
    struct Complete: Error {
        let reply: HTTPReply
    }

    private struct State {
        var reply = HTTPReply()
        /// The bytes to drop, because the server sends the resource from an earlier offset.
        var skipped = 0
        var limit = ReplyCollector.documentBytesMax
        var isRange = false
    }

    /// The limit for a reply other than an object; a page of 1,000 long keys has under 2 MiB.
    private static let documentBytesMax = 8 << 20
    /// The most memory that a `Content-Length` alone can claim.
    private static let reservedBytesMax = 64 << 20

    private let range: Range<Int>?
    private let state = Mutex(State())

    init(range: Range<Int>?) { self.range = range }

    func didReceiveHead(
        task: HTTPClient.Task<HTTPReply>,
        _ head: HTTPResponseHead
    ) -> EventLoopFuture<Void> {
        update(on: task.eventLoop) { state in
            state.reply = HTTPReply(status: Int(head.status.code), headers: head.headers)
            guard let range, state.reply.isSuccess else { return }
            (state.isRange, state.limit) = (true, range.count)
            if head.status != .partialContent {
                state.skipped = range.lowerBound
            } else if head.headers.first(name: "Content-Range")?.hasPrefix(
                "bytes \(range.lowerBound)-"
            ) != true {
                throw RequestFailure(
                    reason: "the server sent another range than the requested one. Check any proxy"
                        + " before it.",
                    isTransient: true
                )
            }
            let length = head.headers.first(name: "Content-Length").flatMap { Int($0) } ?? 0
            state.reply.body.reserveCapacity(
                max(0, min(length, range.count, Self.reservedBytesMax))
            )
        }
    }

    func didReceiveBodyPart(
        task: HTTPClient.Task<HTTPReply>,
        _ buffer: ByteBuffer
    ) -> EventLoopFuture<Void> {
        update(on: task.eventLoop) { state in
            let start = min(state.skipped, buffer.readableBytes)
            let end =
                start + min(buffer.readableBytes - start, state.limit - state.reply.body.count)
            state.skipped -= start
            buffer.withUnsafeReadableBytes {
                state.reply.body.append(
                    contentsOf: UnsafeRawBufferPointer(rebasing: $0[start..<end])
                )
            }
            guard end < buffer.readableBytes else { return }
            if state.isRange { throw Complete(reply: state.reply) }
            throw RequestFailure(reason: "the reply is too large. Check the endpoint.")
        }
    }

    func didFinishRequest(task: HTTPClient.Task<HTTPReply>) -> HTTPReply {
        state.withLock { $0.reply }
    }

    private func update(
        on loop: any EventLoop,
        _ change: (inout State) throws -> Void
    ) -> EventLoopFuture<Void> {
        do {
            try state.withLock { try change(&$0) }
            return loop.makeSucceededVoidFuture()
        } catch {
            return loop.makeFailedFuture(error)
        }
    }
}
