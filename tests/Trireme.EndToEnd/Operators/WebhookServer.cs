using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;

namespace Trireme.EndToEnd.Operators;

/// <summary>Stands beside the lab for a pod that answers reviews, of admission or of conversion, behind the Service <c>webhook</c> of a namespace.</summary>
internal static class WebhookServer
{
    /// <param name="lab">Whose servers call it.</param>
    /// <param name="space">The namespace.</param>
    /// <param name="name">Of this replica.</param>
    /// <param name="certificate">Asked for each connection.</param>
    /// <param name="respond">Makes the <c>response</c> of a review of its path and its <c>request</c>.</param>
    public static async Task<WebApplication> StartAsync(LabFixture lab, string space, string name, Func<Task<X509Certificate2>> certificate, Func<string, JsonNode, JsonObject> respond)
    {
        using var towardsLab = new UdpClient(lab.WebUrl.Host, 1);
        var host = ((IPEndPoint)towardsLab.Client.LocalEndPoint!).Address;
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        var tls = new TlsHandshakeCallbackOptions { OnConnection = async _ => new SslServerAuthenticationOptions { ServerCertificate = await certificate() } };
        builder.WebHost.UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel => kestrel.Listen(host, 0, listen => listen.UseHttps(tls)));
        var app = builder.Build();
        app.MapPost("/{**path}", (string path, JsonObject review) =>
        {
            var response = respond(path, review["request"]!);
            response["uid"] = (string?)review["request"]!["uid"];
            return new JsonObject { ["apiVersion"] = (string?)review["apiVersion"], ["kind"] = (string?)review["kind"], ["response"] = response };
        });
        await app.StartAsync();
        await Shell.RunAsync("kubectl", ["apply", "-n", space, "-f", "-"], lab.Environment, $$"""
            ---
            {apiVersion: v1, kind: Service, metadata: {name: webhook}, spec: {ports: [{port: 443}]} }
            ---
            {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: {{name}}, labels: {kubernetes.io/service-name: webhook} },
            addressType: IPv4, ports: [{port: {{new Uri(app.Urls.Single()).Port}} }], endpoints: [{addresses: [{{host}}]}]}
            """);
        return app;
    }
}
