namespace Trireme.Ingress.Objects;

internal sealed class BackendTlsPolicySpec
{
    public List<Reference> TargetRefs { get; set; } = [];

    public BackendValidationSpec Validation { get; set; } = new();
}

internal sealed class BackendValidationSpec
{
    public List<Reference> CaCertificateRefs { get; set; } = [];

    public string? WellKnownCACertificates { get; set; }

    public string Hostname { get; set; } = "";

    public List<SubjectAltNameSpec> SubjectAltNames { get; set; } = [];
}

internal sealed class SubjectAltNameSpec
{
    public string Type { get; set; } = "";

    public string Hostname { get; set; } = "";

    public string Uri { get; set; } = "";
}
