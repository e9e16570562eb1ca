using System.Text.Json;

namespace Trireme.Ingress.Objects;

internal sealed class GatewayClassSpec
{
    public string ControllerName { get; set; } = "";

    public Reference? ParametersRef { get; set; }
}

internal sealed class GatewaySpec
{
    public string GatewayClassName { get; set; } = "";

    public List<ListenerSpec> Listeners { get; set; } = [];

    public List<AddressSpec> Addresses { get; set; } = [];

    public InfrastructureSpec Infrastructure { get; set; } = new();

    public GatewayTlsSpec? Tls { get; set; }
}

internal sealed class GatewayTlsSpec
{
    public JsonElement? Frontend { get; set; }

    public JsonElement? Backend { get; set; }
}

internal sealed class AddressSpec
{
    public string Type { get; set; } = "IPAddress";

    public string Value { get; set; } = "";
}

internal sealed class InfrastructureSpec
{
    public Dictionary<string, string> Labels { get; set; } = [];

    public Dictionary<string, string> Annotations { get; set; } = [];

    public Reference? ParametersRef { get; set; }
}

internal sealed class ListenerSpec
{
    public string Name { get; set; } = "";

    public string Hostname { get; set; } = "";

    public int Port { get; set; }

    public string Protocol { get; set; } = "";

    public ListenerTlsSpec? Tls { get; set; }

    public AllowedRoutesSpec AllowedRoutes { get; set; } = new();
}

internal sealed class ListenerTlsSpec
{
    public string Mode { get; set; } = "Terminate";

    public List<Reference> CertificateRefs { get; set; } = [];

    public Dictionary<string, string> Options { get; set; } = [];
}

internal sealed class AllowedRoutesSpec
{
    public NamespacesSpec Namespaces { get; set; } = new();

    public List<Reference> Kinds { get; set; } = [];
}

internal sealed class NamespacesSpec
{
    public string From { get; set; } = "Same";

    public JsonElement? Selector { get; set; }
}

internal sealed class GrantSpec
{
    public List<Reference> From { get; set; } = [];

    public List<Reference> To { get; set; } = [];
}

/// <summary>To a parent, a backend, a Secret or a kind. What a missing group or kind means depends on which.</summary>
internal sealed class Reference
{
    public string? Group { get; set; }

    public string? Kind { get; set; }

    public string? Namespace { get; set; }

    public string? Name { get; set; }

    public string? SectionName { get; set; }

    public int? Port { get; set; }

    public int Weight { get; set; } = 1;

    public List<FilterSpec> Filters { get; set; } = [];
}
