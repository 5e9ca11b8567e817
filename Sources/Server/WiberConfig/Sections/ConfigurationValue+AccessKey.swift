import WiberAuth
import WiberBase

extension ConfigurationValue {
    /// Reads the `access_key` of a user.
    func accessKey() throws(OptionError) -> AccessKey {
        var id: String?
        var secrets: [Secret] = []
        try read(.accessKey) { key, value in
            switch key {
            case "id": id = try value.secret()
            case "secret", "secret_file": secrets.append(Secret(try value.secret(for: key)))
            case _: return false
            }
            return true
        }
        guard let id, let secret = secrets.first, secrets.count == 1 else {
            throw OptionError("expected `id`, and either `secret` or `secret_file`")
        }
        guard !secret.isHash else {
            throw OptionError("expected the secret itself, because a hash cannot check a signature")
        }
        return .configured(id: ByteString(id), secret: secret)
    }
}
