using System.Text.RegularExpressions;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>Tells a registry's outage from its answer. CRI reports both only as text.</summary>
internal static partial class RegistryErrors
{
    /// <summary>Whether the registry gave no verdict on the image. An unknown error counts as a verdict.</summary>
    public static bool IsOutage(CriException error) =>
        !error.IsNotFound && !Refusal().IsMatch(error.Message) && Outage().IsMatch(error.Message);

    // Every pattern contains a space, which an image name cannot.
    [GeneratedRegex(": 40[134] |access denied|no basic auth|remote error: tls")]
    private static partial Regex Refusal();

    [GeneratedRegex(
        @"(dial|read|write|proxyconnect|socks connect) tcp|handshake timeout|timeout awaiting|connection lost| EOF"
            + "|certificate has expired"
            + @"|: (5\d\d|429)( |$)"
            // Of a proxy's answer to CONNECT, Go reports only the reason phrase.
            + "|: (?i:Bad Gateway|Service Unavailable|Gateway Time|Internal Server Error|Unable to connect"
            + "|Connect(ion)? (failed|timed out)|No such domain|Host not found)"
    )]
    private static partial Regex Outage();
}
