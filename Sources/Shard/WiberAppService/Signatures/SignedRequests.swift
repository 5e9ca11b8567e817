import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberFrontend
import WiberSQS
import WiberShardContext

/// Verifies each request of a session that has logged in with an access key.
///
/// A proxy shares its connections, so an earlier request proves nothing about the next one. The
/// frontend ends the session when its key is dropped, so no request needs to look up the user.
final class SignedRequests {
    private let client: RoutedClient
    private let context: AppContext
    private let keyID: ByteString
    private var verifier: SignatureVerifier
    /// The signature of the request whose body is incomplete.
    private var signature: RequestSignature?
    private var body = RequestBody(.length(0))

    /// Returns `nil` if the session has logged in without a signature.
    init?(_ client: RoutedClient, _ context: AppContext) {
        let hashes = context.shard.hashes
        guard let identity = client.session.identity, identity.origin == .signature,
            case .accessKey(let key) = identity.user?.proof,
            let secret = context.sessions.policy.rootKeys.secret(of: key, hmac: hashes.hmac)
        else { return nil }
        self.client = client
        self.context = context
        keyID = key.id
        verifier = SignatureVerifier(secret: secret.revealed.utf8, hashes)
    }

    /// Whether the next input belongs to the body of a signed request.
    var isReading: Bool { signature != nil }

    /// Returns whether a request claims the session's key, and then expects its body.
    ///
    /// Any other request must log in again, where it also learns what is wrong with its head.
    func expect(_ head: RequestHead) -> Bool {
        guard client.session.identity?.user != nil, head.isSQS,
            let stated = try? RequestSignature(head), stated.keyID.elementsEqual(keyID.utf8),
            (try? stated.check(head, at: context.shard.clock.estimate)) != nil
        else { return false }
        signature = stated
        body = RequestBody(head.framing)
        return true
    }

    /// Reads a part of the body, and passes the whole body to `begin` if the signature is valid.
    ///
    /// - Returns: The number of bytes consumed; `nil` if the input is of no use yet.
    func read(
        _ input: UnsafeRawBufferPointer,
        of head: RequestHead,
        then begin: (UnsafeRawBufferPointer) -> Void
    ) throws(Problem) -> Int? {
        if case .length(let length) = head.framing, input.count >= length, body.bytes.isEmpty {
            let whole = UnsafeRawBufferPointer(rebasing: input[..<length])
            try verify(head, whole)
            begin(whole)
            return length
        }
        let used = try body.read(input)
        context.shard.work.charge(bytes: 4 * used)
        guard body.isComplete else {
            let (frontend, session) = (context.frontend, client.session)
            context.sessions.unverified.hold(body.bytes.count, for: client.connection) {
                [unowned frontend, weak self] notice in
                self?.cancel()
                frontend.close(session, notice)
            }
            return used > 0 ? used : nil
        }
        let whole = body.bytes
        try whole.withRawBytes { (bytes) throws(Problem) in
            try verify(head, bytes)
            begin(bytes)
        }
        return used
    }

    /// Forgets the current request.
    func cancel() {
        signature = nil
        body = RequestBody(.length(0))
        context.sessions.unverified.release(client.connection)
    }

    private func verify(_ head: RequestHead, _ bytes: UnsafeRawBufferPointer) throws(Problem) {
        guard let stated = signature else { throw .missingSignature }
        cancel()
        if Mutant.sqsKnownKeyTrusted.isOn { return }
        do {
            try verifier.verify(stated, of: head, body: bytes, context.shard)
        } catch {
            let name = client.session.identity?.user?.name
            let log = context.sessions.accessLog
            log.authenticationFailed(client.session, user: name, reason: error.detail)
            throw error
        }
    }
}

extension SignatureVerifier {
    /// Verifies a request, and counts the hashing toward the turn's work.
    mutating func verify(
        _ signature: RequestSignature,
        of head: RequestHead,
        body: UnsafeRawBufferPointer,
        _ shard: ShardContext
    ) throws(Problem) {
        shard.work.charge(bytes: 2 * body.count + 16 * head.length + 64 * WorkMeter.step)
        try verify(signature, of: head, body: body)
    }
}
