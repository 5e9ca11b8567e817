/// The table of the keys for the resolver and the auth callout.
extension OptionBlock {
    static let resolver = OptionBlock([
        .honored("type", "`full` or `memory`. Wiber has no `cache`."),
        .honored("dir", "The directory with a copy of each account's JWT."),
        .honored("allow_delete", "Let the operator delete accounts."),
        .honored("limit", "The most accounts."),
        .ignored("hard_delete", "A deleted account's file is always renamed."),
        .ignored("interval", "The nodes keep their JWTs in step themselves."),
        .ignored("timeout", "Every node has all JWTs, and looks none up."),
        .ignored("ttl", "It applies only to a cache."),
    ])

    static let callout = OptionBlock([
        .honored("issuer", "The public account key that signs the users' JWTs."),
        .honored("account acc", "The account of the service, by default `$G`."),
        .honored("auth_users users", "The users that log in without the service."),
        .honored("allowed_accounts", "The accounts whose configured users need the service."),
        .honored("xkey key", "The public curve key to which requests are encrypted."),
    ])
}
