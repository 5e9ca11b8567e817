import Foundation
import WiberAuth
import WiberBase
import Yams

/// Reads the credentials of a user.
enum ProofParser {
    static let keys = [
        "password", "password_file", "token", "token_file", "nkey", "certificate",
    ]

    static func parse(_ fields: [String: Node], _ reader: inout ConfigurationReader) -> User.Proof {
        if let text = secret(fields, "password", &reader) { return .password(Secret(text)) }
        if let text = credential(fields, "nkey", &reader) { return .nkey(text) }
        if let text = secret(fields, "token", &reader) {
            if text.contains(" ") {
                reader.error(
                    fields["token"] ?? fields["token_file"],
                    "Invalid token: remove its spaces."
                )
            }
            return .token(Secret(text))
        }
        guard let text = credential(fields, "certificate", &reader) else { return .none }
        if let name = CertificateName(text) { return .certificate(name) }
        reader.error(
            fields["certificate"],
            "Invalid certificate name: expected a subject such as CN=alice,O=Acme, an email"
                + " address, a URI or a DNS name."
        )
        return .none
    }

    /// The value of `key`, or the line in the file that `key_file` names.
    private static func secret(
        _ fields: [String: Node],
        _ key: String,
        _ reader: inout ConfigurationReader
    ) -> String? {
        let fileKey = key + "_file"
        guard let path = credential(fields, fileKey, &reader) else {
            return credential(fields, key, &reader)
        }
        guard let data = try? FileHandle(forReadingAtPath: path)?.read(upToCount: 2_048),
            let text = String(data: data, encoding: .utf8)
        else {
            reader.error(
                fields[fileKey],
                "Cannot read a \(key) from \(path). Check that the file exists, is readable and is not empty."
            )
            return nil
        }
        let line = text.trimmingCharacters(in: .newlines)
        return reader.text(
            Node.scalar(.init(line, Tag(.str), .any, fields[fileKey]?.mark)),
            "content of \(fileKey)",
            limit: 1_024
        )
    }

    static func credential(
        _ fields: [String: Node],
        _ key: String,
        _ reader: inout ConfigurationReader
    ) -> String? {
        // A template that lacks a value must not yield the password "null".
        guard fields[key]?.isNull != true else {
            reader.error(fields[key], "Invalid \(key): expected non-empty text.")
            return nil
        }
        return reader.text(fields[key], key, limit: 1_024)
    }
}
