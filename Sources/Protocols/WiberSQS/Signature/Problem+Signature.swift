public import WiberAppProtocol

/// The refusals of credentials, with the codes that AWS's SDKs know.
extension Problem {
    /// A request without credentials.
    public static let missingSignature = Problem(
        403,
        "MissingAuthenticationToken",
        "This request needs credentials. Sign it with an access key and Signature Version 4."
    )

    /// A request with credentials in its URL or its form.
    public static let signatureInParameters = Problem(
        403,
        "AccessDenied",
        "Presigned URLs and Signature Version 2 are not supported. Sign the request with Signature"
            + " Version 4, in the header Authorization."
    )

    /// Credentials that belong to no user.
    public static func unknownKey(_ detail: String) -> Problem {
        Problem(403, "InvalidClientTokenId", detail)
    }

    /// A signature that does not prove the request.
    static func wrongSignature(_ detail: String) -> Problem {
        Problem(403, "SignatureDoesNotMatch", detail)
    }

    /// A signature that cannot be read.
    static func incompleteSignature(_ detail: String) -> Problem {
        Problem(400, "IncompleteSignature", detail)
    }
}
