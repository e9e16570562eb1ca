using System.Buffers.Binary;
using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Trireme.Kubelet;
using Trireme.Kubelet.Plugins.V1;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.TestKit.Csi;

// How it listens: gRPC on two sockets, as a driver and its registrar do.
public sealed partial class TestDriver
{
    private WebApplication? _server;

    /// <summary>What the kubelet said last of the registration; null before it has.</summary>
    public RegistrationStatus? Registration { get; private set; }

    /// <summary>The name under which it knows the kubelet's folder, as its pod would have it mounted.</summary>
    public string KnownRoot { get; set; } = KubeletPaths.UsualRoot;

    // By a short way: the address of a socket has 108 bytes.
    private string RegistrationSocket => _home[$"root/plugins_registry/{Name}-reg.sock"];

    private string DriverSocket => _home[$"root/plugins/{Name}/csi.sock"];

    /// <summary>Listens, after <see cref="StopAsync"/> once more.</summary>
    public async Task StartAsync()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(RegistrationSocket)!);
        Directory.CreateDirectory(Path.GetDirectoryName(DriverSocket)!);
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.ListenUnixSocket(DriverSocket, o => o.Protocols = HttpProtocols.Http2);
            kestrel.ListenUnixSocket(RegistrationSocket, o => o.Protocols = HttpProtocols.Http2);
        });
        _server = builder.Build();
        _server.Run(AnswerAsync);
        await _server.StartAsync();
    }

    /// <summary>Goes, with its sockets; its mounts stay.</summary>
    public async Task StopAsync()
    {
        if (_server is { } server)
        {
            _server = null;
            await server.StopAsync(new CancellationToken(canceled: true));
            await server.DisposeAsync();
            File.Delete(RegistrationSocket);
            File.Delete(DriverSocket);
        }
    }

    private async Task AnswerAsync(HttpContext http)
    {
        using var body = new MemoryStream();
        await http.Request.Body.CopyToAsync(body, http.RequestAborted);
        http.Response.ContentType = "application/grpc";
        var status = Status.DefaultSuccess;
        try
        {
            var answer = (await DispatchAsync(http.Request.Path.Value!, body.ToArray()[5..])).ToByteArray();
            var frame = new byte[5 + answer.Length];
            BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), answer.Length);
            answer.CopyTo(frame, 5);
            await http.Response.Body.WriteAsync(frame, http.RequestAborted);
        }
        catch (RpcException e)
        {
            status = e.Status;
        }

        http.Response.AppendTrailer("grpc-status", ((int)status.StatusCode).ToString(CultureInfo.InvariantCulture));
        http.Response.AppendTrailer("grpc-message", Uri.EscapeDataString(status.Detail));
    }

    private async Task<IMessage> DispatchAsync(string method, byte[] request)
    {
        switch (method)
        {
            case "/pluginregistration.Registration/GetInfo":
                return new PluginInfo { Type = "CSIPlugin", Name = ToldName ?? Name, Endpoint = $"{KnownRoot}/plugins/{Name}/csi.sock", SupportedVersions = { "1.0.0" } };
            case "/pluginregistration.Registration/NotifyRegistrationStatus":
                Registration = RegistrationStatus.Parser.ParseFrom(request);
                return new NoFields();
            case "/csi.v1.Node/NodeGetInfo":
                return Info;
            case "/csi.v1.Node/NodeGetCapabilities":
                return new NodeGetCapabilitiesResponse { Capabilities = { Abilities.Select(a => new NodeServiceCapability { Rpc = new NodeRpc { Type = a } }) } };
            case "/csi.v1.Node/NodeStageVolume" when NodeStageVolumeRequest.Parser.ParseFrom(request) is var stage:
                return await OnVolumeAsync("stage", stage.VolumeId, stage, () => StageAsync(stage));
            case "/csi.v1.Node/NodePublishVolume" when NodePublishVolumeRequest.Parser.ParseFrom(request) is var publish:
                return await OnVolumeAsync("publish", publish.VolumeId, publish, () => PublishAsync(publish));
            case "/csi.v1.Node/NodeUnpublishVolume" when NodeUnpublishVolumeRequest.Parser.ParseFrom(request) is var unpublish:
                return await OnVolumeAsync("unpublish", unpublish.VolumeId, unpublish, () => UnpublishAsync(unpublish));
            case "/csi.v1.Node/NodeUnstageVolume" when NodeUnstageVolumeRequest.Parser.ParseFrom(request) is var unstage:
                return await OnVolumeAsync("unstage", unstage.VolumeId, unstage, () => UnstageAsync(unstage));
            case "/csi.v1.Node/NodeExpandVolume" when NodeExpandVolumeRequest.Parser.ParseFrom(request) is var expand:
                return await OnVolumeAsync("expand", expand.VolumeId, expand, () => DemandPublishedAsync(expand.VolumePath));
            case "/csi.v1.Node/NodeGetVolumeStats" when NodeGetVolumeStatsRequest.Parser.ParseFrom(request) is var stats:
                await OnVolumeAsync("stats", stats.VolumeId, stats, () => DemandPublishedAsync(stats.VolumePath));
                return Stats;
            default:
                throw new RpcException(new Status(StatusCode.Unimplemented, method));
        }
    }
}
