using System.Net;
using System.Text;
using System.Threading.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Trireme.Api.Documents;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.ApiServer.Tracing;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Tracing;

public sealed class TracingTests
{
    private const string Trace = "0af7651916cd43dd8448eb211c80319c";
    private const string Parent = "b7ad6b7169203331";

    [Theory]
    [InlineData(0, "GET /api/v1/namespaces/{:namespace}/secrets/{:name}", true)]
    [InlineData(1_000_000, "GET /apis/apps/v1/deployments", false)]
    public async Task A_request_is_traced_by_chance_or_as_the_child_of_an_administrators_span(int rate, string first, bool isChild)
    {
        var exports = Channel.CreateUnbounded<byte[]>();
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2));
        await using var collector = builder.Build();
        collector.Run(async http =>
        {
            using var body = new MemoryStream();
            await http.Request.Body.CopyToAsync(body);
            exports.Writer.TryWrite(body.ToArray()[5..]);
            http.Response.AppendTrailer("grpc-status", "0");
        });
        await collector.StartAsync();
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        await File.WriteAllTextAsync(harness.PathOf("tracing.yaml"), $"{{endpoint: '{new Uri(collector.Urls.Single()).Authority}', samplingRatePerMillion: {rate}}}");
        var host = await harness.StartAsync(store, options => options with { TracingConfigFile = harness.PathOf("tracing.yaml") });
        using HttpClient user = harness.Client(host, "bob"), admin = harness.Admin(host);
        Array.ForEach([user, admin], client => client.DefaultRequestHeaders.Add("traceparent", $"00-{Trace}-{Parent}-01"));

        // A refusal is written after its span has ended: the order of these two is that of their spans.
        await user.GetAsync("/apis/apps/v1/deployments");
        await admin.GetAsync("/api/v1/namespaces/default/secrets/a");
        var span = Field(Field(Field(await exports.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(60)), 1), 2), 2);
        Assert.Equal(first, Encoding.UTF8.GetString(Field(span, 5)));
        Assert.Equal((isChild, isChild ? Parent : ""), (Convert.ToHexStringLower(Field(span, 1)) == Trace, Convert.ToHexStringLower(Field(span, 4))));
    }

    [Theory]
    [InlineData("collector")]
    [InlineData("https://collector:4317")]
    [InlineData("collector:70000")]
    public void An_endpoint_is_a_host_and_a_port(string endpoint) => Assert.Throws<FormatException>(() => new TracingConfiguration(new ApiObject { { "endpoint", endpoint } }));

    /// <summary>The first field of that number that has a length; empty for none.</summary>
    private static byte[] Field(byte[] message, int number)
    {
        using var reader = new BinaryReader(new MemoryStream(message));
        while (reader.BaseStream.Position < message.Length)
        {
            var tag = reader.Read7BitEncodedInt();
            var length = (tag & 7) == 1 ? sizeof(long) : reader.Read7BitEncodedInt();
            if (reader.ReadBytes((tag & 7) == 0 ? 0 : length) is var value && tag == ((number << 3) | 2))
            {
                return value;
            }
        }

        return [];
    }
}
