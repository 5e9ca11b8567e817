import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber user`.
struct UserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user",
        abstract: "Add, change, remove and list users.",
        discussion: """
            The cluster stores these users, beside those of the configuration file. A change needs \
            the role admin. If a change is stored but a node has not confirmed it, the command \
            names the node and exits with status 2.

            Examples:
              wiber user add shop --preset publisher:orders
              wiber user ls
              wiber user rm shop
            """,
        subcommands: [Add.self, Edit.self, Remove.self, Info.self, List.self]
    )

    struct Edit: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "edit",
            abstract: "Change a stored user's password, NKey, access keys, role or permissions.",
            discussion: """
                The options for permissions replace all of the user's permissions. A new \
                credential closes the user's connections, unless you keep the old password.

                Examples:
                  wiber user edit shop --generate-password --keep-old-password
                  wiber user edit shop --drop-old-password
                  wiber user edit shop --preset publisher:orders --preset worker:mail
                  wiber user edit celery --add-access-key
                  wiber user edit celery --drop-access-key WKQ3J7RZ2M5XW4T6B2NA
                  wiber user edit ada --role reader
                """
        )

        @Argument(help: "The user's name.") var name: String
        @Flag(help: "Generate a new password, and print it once.") var generatePassword = false
        @Flag(help: "Start a rotation: keep the current password valid beside the new one.")
        var keepOldPassword = false
        @Flag(help: "End a rotation: accept only the new password.") var dropOldPassword = false
        @Flag(help: "Cancel a rotation: accept only the old password.") var dropNewPassword = false
        @Flag(help: "Generate another access key for the SQS API, and print it once.")
        var addAccessKey = false
        @Option(
            help: ArgumentHelp("Drop an access key, and close its connections.", valueName: "id")
        )
        var dropAccessKey: String?
        @OptionGroup var settings: UserOptions
        @OptionGroup var client: ClientOptions

        func validate() throws {
            let setsCredential = generatePassword || settings.hasCredential
            guard !generatePassword || !settings.hasCredential else {
                throw ValidationError(
                    "Use only one of --generate-password, --password-file and --public-key."
                )
            }
            guard !keepOldPassword || generatePassword || settings.passwordFile != nil else {
                throw ValidationError(
                    "--keep-old-password requires --generate-password or --password-file."
                )
            }
            let changes = [setsCredential, dropOldPassword, dropNewPassword].count { $0 }
            guard changes <= 1 else {
                throw ValidationError("Either drop one password or set a credential, not both.")
            }
            let setsRights = settings.role != nil || settings.permissions != nil
            guard changes == 1 || setsRights || addAccessKey || dropAccessKey != nil else {
                throw ValidationError(
                    "Nothing to change. To set the user's credential, use --generate-password,"
                        + " --password-file, --public-key or --add-access-key."
                )
            }
        }

        func run() async throws {
            try await client.guarded {
                var edit = UserEdit()
                edit.password = try settings.readPassword()
                edit.nkey = settings.publicKey
                if generatePassword { edit.generatePassword = true }
                if keepOldPassword { edit.keepOldPassword = true }
                if dropOldPassword { edit.dropOldPassword = true }
                if dropNewPassword { edit.dropNewPassword = true }
                if addAccessKey { edit.addAccessKey = true }
                edit.dropAccessKey = dropAccessKey
                edit.role = settings.role.flatMap { UserEdit.Role(rawValue: $0.rawValue) }
                edit.presets = settings.presets
                edit.permissions = settings.permissions
                let api = try ManagementClient(servers: client.serverWithAccount)
                let result = try await api.call(API.access.editUser, name, body: edit).value
                var summary =
                    result.changed ? "Changed user \(name)." : "User \(name) is unchanged."
                if result.changed, settings.permissions != nil {
                    summary += " The new permissions replace all earlier ones."
                    summary += settings.inboxNote(for: name)
                }
                if keepOldPassword {
                    summary += " Both passwords are valid until you use --drop-old-password."
                }
                try result.report(summary, output: client.output)
            }
        }
    }
}
