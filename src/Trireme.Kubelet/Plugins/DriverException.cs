using Grpc.Core;

namespace Trireme.Kubelet.Plugins;

/// <summary>A plugin has refused a call, or has not answered it.</summary>
internal sealed class DriverException(RpcException cause)
    : IOException($"rpc error: code = {cause.StatusCode} desc = {Shorten(cause.Status.Detail)}", cause)
{
    private const int LongestDetail = 1024;

    public StatusCode Code => cause.StatusCode;

    /// <summary>Whether the driver itself refused. After any other failure the call may still take effect.</summary>
    public bool IsFinal =>
        cause.Status.DebugException is null
        && Code
            is not (
                StatusCode.Cancelled
                or StatusCode.DeadlineExceeded
                or StatusCode.Unavailable
                or StatusCode.ResourceExhausted
                or StatusCode.Aborted
            );

    /// <summary>What a driver says, cut to what an event or a condition can hold.</summary>
    public static string Shorten(string text) => text.Length > LongestDetail ? text[..LongestDetail] : text;
}
