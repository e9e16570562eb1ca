using System.Globalization;
using System.Net.WebSockets;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;
using Trireme.Component.Http;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;

namespace Trireme.Kubelet.Streaming;

/// <summary>Serves exec, attach and port-forward for every client: SPDY upgrades (kubectl before 1.31), WebSockets (since), and SPDY tunnelled through WebSockets.</summary>
/// <remarks>
/// The runtime speaks SPDY, so that a client that does too is joined to it byte by byte; only a remote command over WebSocket is translated
/// (<see cref="RemoteCommandBridge"/>). Protocols: https://kubernetes.io/docs/reference/using-api/api-concepts/ and KEP-4006.
/// </remarks>
public sealed class StreamingEndpoints(ICri cri, TimeProvider time, ILogger<StreamingEndpoints> logger) : IStreamingEndpoints
{
    private const string ProtocolHeader = "X-Stream-Protocol-Version";
    private const string TunnelPrefix = "SPDY/3.1+";

    private static readonly string[] s_remoteCommandProtocols =
        ["v5.channel.k8s.io", "v4.channel.k8s.io", "v4.base64.channel.k8s.io", "v3.channel.k8s.io", "v2.channel.k8s.io", "channel.k8s.io", "base64.channel.k8s.io"];
    private static readonly string[] s_portForwardProtocols = ["SPDY/3.1+portforward.k8s.io", "v4.channel.k8s.io", "v4.base64.channel.k8s.io"];

    /// <inheritdoc/>
    public async Task HandleAsync(HttpContext context, StreamingRequest request, CancellationToken cancellationToken)
    {
        var streams = StreamsOf(context.Request.Query, request);
        if (request.Verb != StreamingVerb.PortForward && streams is { Stdin: false, Stdout: false, Stderr: false })
        {
            await RefuseAsync(context, StatusCodes.Status400BadRequest, "you must specify at least 1 of stdin, stdout, stderr");
            return;
        }

        try
        {
            if (context.WebSockets.IsWebSocketRequest)
            {
                await ServeWebSocketAsync(context, request, streams, cancellationToken);
            }
            else if (context.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true } upgrade
                && context.Request.Headers.Upgrade.ToString().StartsWith("SPDY/3.1", StringComparison.OrdinalIgnoreCase))
            {
                await ServeSpdyAsync(context, upgrade, request, streams, cancellationToken);
            }
            else
            {
                await RefuseAsync(context, StatusCodes.Status400BadRequest, "unable to upgrade: missing upgrade headers in request");
            }
        }
        catch (Exception e) when (e is IOException or RpcException or CriException && !context.Response.HasStarted)
        {
            await RefuseAsync(context, StatusCodes.Status500InternalServerError, e.Message);
        }
        catch (Exception e) when (e is IOException or RpcException or CriException or OperationCanceledException or WebSocketException)
        {
            logger.LogDebug(
                "Streaming session ended early: {Verb} of pod {Namespace}/{Name}: {Reason}", request.Verb, request.Pod.Metadata.Namespace, request.Pod.Metadata.Name, e.Message);
        }
    }

    private async Task ServeSpdyAsync(HttpContext context, IHttpUpgradeFeature upgrade, StreamingRequest request, RemoteCommandStreams streams, CancellationToken cancellationToken)
    {
        // Joined byte by byte, so the runtime's choice among the client's protocols is the answer to the client.
        var offered = context.Request.Headers[ProtocolHeader].SelectMany(v => (v ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries));
        var url = await RuntimeUrlAsync(request, streams, context.Request.Query, cancellationToken);
        var (runtime, protocol) = await RuntimeConnection.OpenAsync(url, offered.DefaultIfEmpty("channel.k8s.io"), cancellationToken);
        await using (runtime)
        {
            context.Response.Headers.Upgrade = "SPDY/3.1";
            context.Response.Headers.Connection = "Upgrade";
            context.Response.Headers[ProtocolHeader] = protocol;
            await using var client = await upgrade.UpgradeAsync();
            await StreamCopy.BothWaysAsync(client, runtime, cancellationToken);
        }
    }

    private async Task ServeWebSocketAsync(HttpContext context, StreamingRequest request, RemoteCommandStreams streams, CancellationToken cancellationToken)
    {
        var offered = context.WebSockets.WebSocketRequestedProtocols;
        var known = request.Verb == StreamingVerb.PortForward ? s_portForwardProtocols : s_remoteCommandProtocols;
        var protocol = known.FirstOrDefault(offered.Contains);
        if (protocol is null && offered.Count > 0)
        {
            await RefuseAsync(context, StatusCodes.Status400BadRequest, $"unable to negotiate protocol: client supports [{string.Join(' ', offered)}], server accepts [{string.Join(' ', known)}]");
            return;
        }

        var ports = PortsOf(context.Request.Query);
        var isTunnel = protocol?.StartsWith(TunnelPrefix, StringComparison.Ordinal) ?? false;
        if (request.Verb == StreamingVerb.PortForward && !isTunnel && ports.Count is 0 or > PortForwardBridge.MaxPorts)
        {
            await RefuseAsync(context, StatusCodes.Status400BadRequest, $"query parameter \"port\" is required, at most {PortForwardBridge.MaxPorts} times");
            return;
        }

        // The Status on the error stream of a command has been JSON since v4, which every runtime in use speaks.
        string[] spoken = [request.Verb == StreamingVerb.PortForward ? "portforward.k8s.io" : "v4.channel.k8s.io"];
        var (runtime, _) = await RuntimeConnection.OpenAsync(await RuntimeUrlAsync(request, streams, context.Request.Query, cancellationToken), spoken, cancellationToken);
        await using (runtime)
        {
            using var socket = await WebSocketHandshake.AcceptAsync(context, protocol);
            if (isTunnel)
            {
                await using var tunnel = new WebSocketStream(socket);
                await StreamCopy.BothWaysAsync(tunnel, runtime, cancellationToken);
                return;
            }

            using var client = new ChannelSocket(socket, isText: protocol?.Contains("base64", StringComparison.Ordinal) ?? false, time);
            if (request.Verb == StreamingVerb.PortForward)
            {
                await PortForwardBridge.RunAsync(client, runtime, ports, cancellationToken);
            }
            else
            {
                await RemoteCommandBridge.RunAsync(
                    client, runtime, streams, isPlain: protocol?.StartsWith("v4.", StringComparison.Ordinal) is not true && protocol != s_remoteCommandProtocols[0], cancellationToken);
            }
        }
    }

    private static List<int> PortsOf(IQueryCollection query) =>
        [.. query["port"].Concat(query["ports"]).OfType<string>().SelectMany(p => p.Split(','))
            .Select(p => ushort.TryParse(p, NumberStyles.None, CultureInfo.InvariantCulture, out var port) ? port : 0).Where(p => p > 0)];

    private Task<string> RuntimeUrlAsync(StreamingRequest request, RemoteCommandStreams streams, IQueryCollection query, CancellationToken cancellationToken)
    {
        switch (request.Verb)
        {
            case StreamingVerb.Exec:
                var exec = new ExecRequest
                {
                    ContainerId = request.ContainerId,
                    Stdin = streams.Stdin,
                    Stdout = streams.Stdout,
                    Stderr = streams is { Stderr: true, Tty: false },
                    Tty = streams.Tty,
                };
                exec.Cmd.AddRange(query["command"].OfType<string>());
                return cri.ExecAsync(exec, cancellationToken);
            case StreamingVerb.Attach:
                return cri.AttachAsync(
                    new AttachRequest
                    {
                        ContainerId = request.ContainerId,
                        Stdin = streams.Stdin,
                        Stdout = streams.Stdout,
                        Stderr = streams is { Stderr: true, Tty: false },
                        Tty = streams.Tty,
                    },
                    cancellationToken);
            default:
                var forward = new PortForwardRequest { PodSandboxId = request.SandboxId };
                forward.Port.AddRange(PortsOf(query));
                return cri.PortForwardAsync(forward, cancellationToken);
        }
    }

    // The kubelet's own names of the parameters, and those of the API that some clients send on.
    private static RemoteCommandStreams StreamsOf(IQueryCollection query, StreamingRequest request)
    {
        bool Is(string kubelet, string api) => query[kubelet].IsSet() || query[api].IsSet();
        return new RemoteCommandStreams(Is("input", "stdin"), Is("output", "stdout"), Is("error", "stderr"), request.Verb == StreamingVerb.Attach ? request.Tty : query["tty"].IsSet());
    }

    private static async Task RefuseAsync(HttpContext context, int code, string message)
    {
        context.Response.StatusCode = code;
        context.Response.ContentType = "text/plain";
        await context.Response.WriteAsync(message, context.RequestAborted);
    }
}
