/// A kind of block, with the keys that it has in YAML.
///
/// ``OptionBlock`` has the keys of nats-server's syntax. YAML applies the keys in the order here.
struct Section {
    /// The block's name in an error, such as "an export".
    let noun: String
    let keys: [String]
    /// Whether an unknown key must not be shown, because YAML reads `password:x` as a key.
    let hasSecrets: Bool

    /// `keys` is separated by spaces.
    init(_ noun: String, _ keys: String, hasSecrets: Bool = false) {
        self.noun = noun
        self.keys = keys.split(separator: " ").map(String.init)
        self.hasSecrets = hasSecrets
    }
}

extension Section {
    static let account = Section("an account", "name limits jetstream exports imports mappings")
    static let export = Section(
        "an export",
        "stream service accounts account_token_position response response_threshold"
    )
    static let importRule = Section("an import", "stream service prefix to share")
    static let imported = Section("the origin of an import", "account subject")
    static let accountLimits = Section(
        "limits",
        "max_connections max_subscriptions max_payload max_messages_per_second max_bytes_per_second"
            + " max_users max_user_bytes"
    )
    static let accountJetStream = Section(
        "an account's jetstream",
        "max_memory max_disk max_topics max_consumers max_ack_pending memory_max_topic_bytes"
            + " disk_max_topic_bytes max_bytes_required"
    )
    static let destination = Section("a destination", "destination weight cluster")

    /// The keys of which a user may have one.
    static let proofKeys = "password password_file token token_file nkey certificate"
    /// The role comes before the permissions, because their default depends on it.
    static let accessKeys = "account role permissions"
    static let user = Section(
        "a user",
        "user \(proofKeys) access_key \(accessKeys)",
        hasSecrets: true
    )
    static let accessKey = Section("an access key", "id secret secret_file", hasSecrets: true)
    static let permissions = Section("permissions", "publish subscribe allow_responses")
    static let rules = Section("a permission", "allow deny")
    static let responses = Section("allow_responses", "max expires")

    static let certificateKeys = "ca_file cert_file key_file"
    static let certificate = Section("a certificate", "cert_file key_file")
    static let remoteTLS = Section("a remote's tls", certificateKeys + " handshake_first")

    static let webSocket = Section(
        "websocket",
        "allowed_origins same_origin compression handshake_timeout ping_interval no_auth_user"
            + " user_cookie pass_cookie token_cookie jwt_cookie headers"
    )
    static let mqtt = Section(
        "mqtt",
        "max_ack_pending ack_wait replicas max_session_expiry reject_qos2_publish"
            + " downgrade_qos2_subscribe max_queued_bytes ack_denied_publishes no_auth_user"
    )

    static let loginKeys = "user password password_file token token_file nkey_file creds_file"
    static let leaves = Section(
        "leafnodes",
        "users account no_advertise isolate reconnect hubs remotes"
    )
    static let hub = Section(
        "a hub",
        "urls account \(loginKeys) tls hub deny_imports deny_exports no_randomize first_info_timeout",
        hasSecrets: true
    )
}
