namespace Trireme.ApiServer.Requests;

/// <summary>Which requests may last for as long as the client likes.</summary>
internal static class LongRunning
{
    public static bool Is(RequestInfo info) => info.Verb is "watch" or "proxy" || info.FollowsReadiness || (info.IsResourceRequest && IsStream(info.Subresource));

    /// <summary>Whether a subresource is a connection to a node, pod or service.</summary>
    public static bool IsStream(string subresource) => subresource is "log" or "exec" or "attach" or "portforward" or "proxy";
}
