import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberFrontend
import WiberSQS
import WiberShardContext

/// Finds the user who has signed the first SQS request of a session.
///
/// It refuses at the head whatever it can. The session then reads and verifies the request again,
/// so that ``SignedRequests`` is the only way from a signature to an operation.
final class SignedLogin: SignedGreeting {
    private let head: RequestHead
    private let context: AppContext
    /// Set once the head has passed.
    private var signature: RequestSignature?
    /// The decoded chunks, and the end of the input that they come from.
    private var chunks = ChunkedBody(lengthMax: RequestBody.lengthMax)
    private var chunksEnd: Int
    private var name: ByteString?
    private var problem: Problem?

    init(_ head: RequestHead, _ context: AppContext) {
        self.head = head
        self.context = context
        chunksEnd = head.length
    }

    var heldBytes: Int { chunks.bytes.count }

    func check(_ input: [UInt8], _ policy: AccessPolicy) -> SignatureProgress {
        do {
            return try input.withRawBytes { (input) throws(Problem) in try read(input, policy) }
        } catch {
            problem = error
            return .refused(user: name, reason: error.detail)
        }
    }

    func refusal(_ notice: CloseNotice) -> [UInt8] {
        let response = context.writer.response(
            for: problem ?? Problem(refusing: head, notice),
            to: head
        )
        var output: [UInt8] = []
        context.writer.write(response, to: head, closes: true, into: &output)
        return output
    }

    private func read(
        _ input: UnsafeRawBufferPointer,
        _ policy: AccessPolicy
    ) throws(Problem) -> SignatureProgress {
        let isNew = signature == nil
        let stated = if let signature { signature } else { try readHead() }
        let id = ByteString(bytes: stated.keyID)
        if policy.isCatchingUp, policy.mayStore(accessKey: id) { return .awaitsUsers }
        if isNew { _ = try signer(id, policy) }
        signature = stated
        guard try isComplete(input) else {
            let isAsked = isNew && head.expectsContinue
            return .incomplete(reply: isAsked ? Array("HTTP/1.1 100 Continue\r\n\r\n".utf8) : [])
        }
        // The key may have been dropped while the body was arriving.
        let (user, secret) = try signer(id, policy)
        var verifier = SignatureVerifier(secret: secret.revealed.utf8, context.shard.hashes)
        if case .length(let length) = head.framing {
            let body = UnsafeRawBufferPointer(rebasing: input[head.length...].prefix(length))
            try verifier.verify(stated, of: head, body: body, context.shard)
        } else {
            try chunks.bytes.withRawBytes { (body) throws(Problem) in
                try verifier.verify(stated, of: head, body: body, context.shard)
            }
        }
        return .verified(user)
    }

    private func readHead() throws(Problem) -> RequestSignature {
        let stated = try RequestSignature(head)
        guard !stated.keyID.elementsEqual(AccessKey.tokenID.utf8) else {
            throw .unknownKey("The access key ID `token` needs a token in AWS_SESSION_TOKEN.")
        }
        let clock = context.shard.clock
        try stated.check(head, at: clock.estimate, isConfirmed: clock.isConfirmed)
        if case .length(let length) = head.framing, length > RequestBody.lengthMax {
            throw RequestBody.tooLarge
        }
        return stated
    }

    private func signer(_ id: ByteString, _ policy: AccessPolicy) throws(Problem) -> (User, Secret)
    {
        context.shard.work.charge(steps: 128)
        guard let user = policy.user(withAccessKey: id), case .accessKey(let key) = user.proof
        else {
            throw .unknownKey("No user can log in with this access key ID. Check the ID.")
        }
        name = user.name
        guard let secret = policy.rootKeys.secret(of: key, hmac: context.shard.hashes.hmac) else {
            // Another node may have the root key, so the client should try again.
            throw .unavailable(
                "This node lacks the root key of the access key. Add it to"
                    + " authorization.access_key_file, or use another node."
            )
        }
        return (user, secret)
    }

    private func isComplete(_ input: UnsafeRawBufferPointer) throws(Problem) -> Bool {
        if case .length(let length) = head.framing { return input.count - head.length >= length }
        let used = try chunks.read(.init(rebasing: input[chunksEnd...]))
        context.shard.work.charge(bytes: 4 * used)
        chunksEnd += used
        return chunks.isComplete
    }
}
