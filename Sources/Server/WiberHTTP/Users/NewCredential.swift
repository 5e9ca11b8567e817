import Dispatch
import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberNATSProtocol

/// The credential that a request gives a user, in the form in which it is stored.
struct NewCredential: Sendable {
    /// All requests share one thread for bcrypt, and take turns after each password.
    private static let hashing = DispatchQueue(label: "wiber.passwords")

    let stored: StoredUser.Credentials
    /// The password, if this node has generated it.
    var generated: Secret?

    /// Whether a request's password needs a slow hash.
    static func isSlow(_ password: String?) -> Bool {
        password.flatMap { ChosenPassword(Secret($0)) }?.looksRandom == false
    }

    /// Returns the credential of a new user, which is a generated password by default.
    ///
    /// A user with an access key gets no password that the request does not ask for.
    static func of(_ user: UserCreation) async throws -> NewCredential {
        let given = try await read(
            password: user.password,
            hash: user.passwordHash,
            nkey: user.nkey,
            generates: false
        )
        if given == nil, user.accessKey == true { return NewCredential(stored: .passwords([])) }
        return given ?? generate()
    }

    /// Returns `nil` if the edit sets no credential.
    static func of(_ edit: UserEdit) async throws -> NewCredential? {
        try await read(
            password: edit.password,
            hash: edit.passwordHash,
            nkey: edit.nkey,
            generates: edit.generatePassword == true
        )
    }

    private static func read(
        password: String?,
        hash: String?,
        nkey: String?,
        generates: Bool
    ) async throws -> NewCredential? {
        let given: [String?] = [password, hash, nkey]
        guard given.count(where: { $0 != nil }) <= (generates ? 0 : 1) else {
            throw APIFailure(
                .badArguments,
                "Choose only one of a password, a hash, a generated password and an NKey."
            )
        }
        if let password {
            let made = try await hashed(Secret(password))
            return NewCredential(stored: .passwords([made]))
        }
        if let hash { return NewCredential(stored: .passwords([Secret(hash)])) }
        guard let nkey else { return generates ? generate() : nil }
        // The text may be a seed, so the error does not repeat it.
        guard NKeyText.publicKey.decode(nkey) != nil else {
            throw APIFailure(
                .badArguments,
                "Invalid NKey: give the user's whole public key, which starts with U."
            )
        }
        return NewCredential(stored: .nkey(nkey))
    }

    private static func generate() -> NewCredential {
        let made = PasswordHash.generate()
        return NewCredential(stored: .passwords([made.hash]), generated: made.password)
    }

    private static func hashed(_ password: Secret) async throws -> Secret {
        guard HashFormat(password) == nil else {
            throw APIFailure(.badArguments, "The password is a hash. Give it as `password_hash`.")
        }
        let invalid = APIFailure(.badArguments, ChosenPassword.requirements)
        guard let chosen = ChosenPassword(password) else { throw invalid }
        let made: Secret? = await withCheckedContinuation { continuation in
            guard !chosen.looksRandom else {
                return continuation.resume(returning: chosen.makeHash())
            }
            hashing.async { continuation.resume(returning: chosen.makeHash()) }
        }
        guard let made else { throw invalid }
        return made
    }
}
