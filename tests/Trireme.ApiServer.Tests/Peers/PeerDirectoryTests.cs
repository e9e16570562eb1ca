using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Discovery;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Peers;
using Trireme.ApiServer.Presence;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Peers;

public sealed class PeerDirectoryTests
{
    [Fact]
    public async Task Only_who_serves_something_else_is_asked_and_he_is_remembered_for_a_minute()
    {
        await using var api = new RegistryHarness();
        var time = new FakeTimeProvider();
        using var peer = new StandIn();
        using var connections = new HttpMessageInvoker(peer);
        var directory = new PeerDirectory(api.Registry, connections, time, NullLogger<PeerDirectory>.Instance);

        // The usual peer, one of a version that does not say, and Leases of anybody's.
        directory.OnChange(ResourceChangeType.Set, Lease(PeerResources.Digest(BuiltInResources.All.Reverse())));
        directory.OnChange(ResourceChangeType.Set, Lease(null));
        directory.OnChange(ResourceChangeType.Set, Lease("other") with { Namespace = "default" });
        directory.OnChange(ResourceChangeType.Set, Lease("other") with { Name = "apiserver-2" });
        directory.OnChange(ResourceChangeType.Set, Lease("other", identity: "somebody"));
        Assert.Null(directory.View);

        // One that does not answer is asked once for each renewal, and is no reason to wait after the first.
        directory.OnChange(ResourceChangeType.Set, Lease("other"));
        await Eventually.HoldsAsync(() => directory.View is null, "the question has failed");
        Assert.Equal(1, peer.Asked);
        peer.Answers = true;
        directory.OnChange(ResourceChangeType.Set, Lease("other"));
        await Eventually.HoldsAsync(() => directory.View is not null, "the peer has told");
        Assert.Equal(BuiltInResources.Optional.Select(r => r.Plural).Order(), directory.Resources().Select(r => r.Plural).Order());

        // A restart.
        directory.OnChange(ResourceChangeType.Deleted, Lease("other"));
        time.Advance(TimeSpan.FromSeconds(59));
        directory.OnChange(ResourceChangeType.Set, Lease("other"));
        time.Advance(TimeSpan.FromMinutes(5));
        Assert.NotNull(directory.View);
        Assert.Equal(3, peer.Asked);

        directory.OnChange(ResourceChangeType.Deleted, Lease("other"));
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.Null(directory.View);

        // The end of an upgrade: it comes back as one like this.
        directory.OnChange(ResourceChangeType.Set, Lease("other"));
        await Eventually.HoldsAsync(() => directory.Resources().Count > 0, "the peer has told");
        directory.OnChange(ResourceChangeType.Set, Lease(directory.Digest));
        Assert.Null(directory.View);
    }

    private static CachedObject Lease(string? digest, string identity = ServerLeases.Identity)
    {
        var annotations = new ApiObject { { ServerLeases.AddressAnnotation, "10.0.0.2" }, { ServerLeases.PortAnnotation, "6443" }, { ServerLeases.ResourcesAnnotation, digest } };
        var metadata = new ApiObject { { "annotations", annotations }, { "labels", new ApiObject { { ServerLeases.IdentityLabel, identity } } } };
        return new("kube-system", ServerLeases.NameOf(new ServerAddress(IPAddress.Parse("10.0.0.2"), 6443)), 1, new ApiObject { { "metadata", metadata } }.ToUtf8());
    }

    private sealed class StandIn : HttpMessageHandler
    {
        public int Asked { get; private set; }

        public bool Answers { get; set; }

        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Asked++;
            var told = DiscoveryDocuments.Aggregated([.. BuiltInResources.All, .. BuiltInResources.Optional], core: request.RequestUri!.AbsolutePath == "/api");
            return Task.FromResult(new HttpResponseMessage(Answers ? HttpStatusCode.OK : HttpStatusCode.ServiceUnavailable) { Content = new ByteArrayContent(told) });
        }
    }
}
