import ArgumentParser
import WiberAuth
import WiberManagementAPI
import WiberNodeClient

/// The credential, the role and the permissions that `wiber user add` and `edit` can set.
struct UserOptions: ParsableArguments {
    enum RoleArgument: String, ExpressibleByArgument, CaseIterable {
        case reader, `operator`, admin
        case removed = "none"
    }

    @Option(
        help: ArgumentHelp(
            "Read the user's password from a file, or from standard input or a prompt (-).",
            valueName: "path"
        ),
        completion: .file()
    )
    var passwordFile: String?
    @Option(help: ArgumentHelp("Use this public NKey instead of a password.", valueName: "key"))
    var publicKey: String?
    @Option(help: "Set the role for the management API and the console.") var role: RoleArgument?
    @Option(
        help: ArgumentHelp(
            "Permit a task: publisher:TOPIC, worker:QUEUE, worker:TOPIC/CONSUMER, tenant:QUEUE,"
                + " device or device:TOPIC. Repeatable, like the next four options."
        )
    )
    var preset: [String] = []
    @Option(help: ArgumentHelp("Permit publishing to a subject.", valueName: "subject"))
    var allowPub: [String] = []
    @Option(help: ArgumentHelp("Permit subscribing to a subject.", valueName: "subject"))
    var allowSub: [String] = []
    @Option(help: ArgumentHelp("Forbid publishing to a subject.", valueName: "subject"))
    var denyPub: [String] = []
    @Option(help: ArgumentHelp("Forbid subscribing to a subject.", valueName: "subject"))
    var denySub: [String] = []
    @Flag(help: "Permit one reply to each request that the user receives.")
    var allowResponses = false
    @Flag(help: "Permit all subjects.") var unrestricted = false

    var hasCredential: Bool { passwordFile != nil || publicKey != nil }
    var presets: [String]? { preset.isEmpty ? nil : preset }
    private var hasGrants: Bool { !preset.isEmpty || !allowPub.isEmpty || !allowSub.isEmpty }

    /// The rules beside the presets; `nil` if no option concerns the permissions.
    ///
    /// Both `allow` lists are always set, so that naming one never opens the other.
    var permissions: UserPermissions? {
        guard hasGrants else { return unrestricted ? UserPermissions() : nil }
        let subscribe = preset.isEmpty && allowSub.isEmpty ? [UserPreset.inboxRule] : allowSub
        return UserPermissions(
            publish: UserPermissions.Rules(allow: allowPub, deny: denyPub),
            subscribe: UserPermissions.Rules(allow: subscribe, deny: denySub),
            responses: allowResponses
        )
    }

    /// Returns a sentence for the result, if the options give the user an inbox of its own.
    func inboxNote(for name: String) -> String {
        guard presets != nil || hasGrants && allowSub.isEmpty,
            let prefix = UserPreset.inboxPrefix(of: name)
        else { return "" }
        return " Its NATS clients need the inbox prefix \(prefix)."
    }

    func validate() throws {
        guard passwordFile == nil || publicKey == nil else {
            throw ValidationError("Use either --password-file or --public-key, not both.")
        }
        // A seed must not leave this machine.
        guard publicKey?.hasPrefix("U") != false else {
            throw ValidationError("--public-key takes the key that `wiber nkey show` prints.")
        }
        guard !unrestricted || !hasGrants else {
            throw ValidationError("--unrestricted cannot be combined with other permissions.")
        }
        guard hasGrants || denyPub.isEmpty && denySub.isEmpty && !allowResponses else {
            throw ValidationError(
                "Also say what the user may do, with --preset, --allow-pub or --allow-sub."
                    + " The subject '>' permits everything."
            )
        }
    }

    /// Reads the first line of `--password-file`.
    func readPassword() throws -> String? {
        guard let passwordFile else { return nil }
        var line: [UInt8]
        if passwordFile == "-" {
            line = try PasswordCommand.readPassword()
        } else {
            line = Array(try PayloadFile.read(passwordFile).prefix { $0 != 10 })
            if line.last == 13 { line.removeLast() }
        }
        guard let password = String(validating: line, as: UTF8.self), !password.isEmpty else {
            throw ClientError.file(
                path: passwordFile == "-" ? "standard input" : passwordFile,
                reason: "The first line must be a password in UTF-8."
            )
        }
        return password
    }

    /// Returns the request for a new user, without a chosen password.
    func creation(of name: String) -> UserCreation {
        var user = UserCreation(name: name)
        user.nkey = publicKey
        user.role = role.flatMap { RoleName(rawValue: $0.rawValue) }
        user.presets = presets
        user.permissions = permissions
        return user
    }
}
