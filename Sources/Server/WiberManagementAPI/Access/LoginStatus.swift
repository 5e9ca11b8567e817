/// The name of a user's role.
package enum RoleName: String, NamedCases { case reader, `operator`, admin }

/// The document at `/api/login`.
package struct LoginStatus: Document {
    /// An identity provider with which a user can sign in.
    package struct Provider: Document {
        package let id: Int
        @Nullable package var label: String?

        package init(id: Int, label: String?) {
            self.id = id
            self.label = label
        }
    }

    package let authRequired: Bool
    /// The text for an NKey to sign.
    package var nonce: String?
    package var providers: [Provider]?
    /// The remaining fields are `nil` unless a user is logged in.
    package var user, account: String?
    package var role: OneOf<RoleName>?
    package var overseesCluster, hasSession: Bool?

    package init(authRequired: Bool) { self.authRequired = authRequired }
}

/// The credentials for a session: a password, a token, a signed nonce or a link.
package struct LoginRequest: RequestDocument {
    package static let example = #"{"user":"alice","password":"secret"}"#

    package var user, password, token, nkey, jwt, nonce, sig, link: String?

    package init() {}
}

/// A new session.
package struct LoginSession: Document {
    /// The bearer token; `nil` for the console, which has it in a cookie.
    package let session: String?
    package let user: String
    @OneOf<RoleName> package var role: String

    package init(session: String?, user: String, role: String) {
        self.session = session
        self.user = user
        self.role = role
    }
}

/// A secret that opens one session.
package struct LoginLink: Document {
    package let link: String
    /// The link's lifetime, in seconds.
    package let expiresIn: UInt64

    package init(link: String, expiresIn: UInt64) {
        self.link = link
        self.expiresIn = expiresIn
    }
}
