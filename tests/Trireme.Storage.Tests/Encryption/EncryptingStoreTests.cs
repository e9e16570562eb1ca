using System.Text;
using Trireme.Storage.Encryption;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.Storage.Tests.Encryption;

public sealed class EncryptingStoreTests
{
    private const string A = ServerPark.Secret + "a";
    private const string B = ServerPark.Secret + "b";

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Secrets_are_encrypted_by_default_and_other_kinds_cost_nothing()
    {
        var park = await new ServerPark().WithAsync("s1", "s2");
        await ServerPark.PutAsync(park["s1"], A, "the password");
        await ServerPark.PutAsync(park["s1"], "/registry/pods/default/a", "a pod");

        Assert.Equal("the password", await ServerPark.GetAsync(park["s2"], A));
        var raw = await park.RawAsync(A);
        Assert.StartsWith("k8s:enc:trireme:v1:", Encoding.Latin1.GetString(raw), StringComparison.Ordinal);
        Assert.Equal(-1, raw.AsSpan().IndexOf("password"u8));
        Assert.Equal("a pod"u8.ToArray(), await park.RawAsync("/registry/pods/default/a"));
    }

    [Fact]
    public async Task A_secret_stays_encrypted_in_the_trash()
    {
        const string Copy = TrashKeys.Prefix + A + "/1-uid";
        var park = await new ServerPark().WithAsync("s1", "s2");
        await ServerPark.PutAsync(park["s1"], Copy, "the password");

        Assert.Equal("the password", await ServerPark.GetAsync(park["s2"], Copy));
        Assert.Equal(-1, (await park.RawAsync(Copy)).AsSpan().IndexOf("password"u8));
    }

    [Fact]
    public async Task The_same_value_never_looks_the_same_twice()
    {
        var park = await new ServerPark().WithAsync("s1");
        await ServerPark.PutAsync(park["s1"], A, "v");
        var first = await park.RawAsync(A);
        await ServerPark.PutAsync(park["s1"], A, "v");
        Assert.NotEqual(first, await park.RawAsync(A));
    }

    [Fact]
    public async Task A_value_that_was_moved_or_changed_is_refused_and_hides_no_other()
    {
        var park = await new ServerPark().WithAsync("s1");
        await ServerPark.PutAsync(park["s1"], A, "for a");
        var start = await ServerPark.PutAsync(park["s1"], ServerPark.Secret + "c", "for c");
        await park.Store.CommitAsync(new Transaction([], [Operation.Put(B, await park.RawAsync(A))]), Cancelled);

        Assert.Contains("modified", (await park["s1"].GetAsync(B, null, Cancelled)).Entry!.Unreadable, StringComparison.Ordinal);
        var list = await park["s1"].ListAsync(new ListRequest("/registry/"), Cancelled);
        Assert.Equal([(A, true), (B, false), (ServerPark.Secret + "c", true)], list.Entries.Select(e => (e.Key, e.Unreadable is null)));
        using var deadline = Eventually.Deadline();
        await foreach (var batch in park["s1"].WatchAsync("/registry/", start, deadline.Token))
        {
            if (batch.Events.Count > 0)
            {
                Assert.NotNull(Assert.Single(batch.Events).Entry!.Unreadable);
                break;
            }
        }

        var held = await park["s1"].CommitAsync(Transaction.Create(B, "new"u8.ToArray()), Cancelled);
        Assert.NotNull(Assert.Single(held.Current)!.Unreadable);
    }

    [Fact]
    public async Task What_is_not_encrypted_yet_is_read_as_it_is_and_known_to_be_old()
    {
        var park = new ServerPark();
        await ServerPark.PutAsync(park.Store, A, "plain");
        await park.StartAsync("s1");
        var entry = (await park["s1"].GetAsync(A, null, Cancelled)).Entry!;
        Assert.Equal(("plain", false), (Encoding.UTF8.GetString(entry.Value.Span), entry.IsOutdated));

        // Servers of an earlier version may be at work over a store that is not empty: nothing is encrypted unasked.
        await ServerPark.PutAsync(park["s1"], B, "plain too");
        Assert.Equal("plain too"u8.ToArray(), await park.RawAsync(B));

        await park.RotateAsync("s1", "s1");
        Assert.Equal(["plain", "plain too"], [await ServerPark.GetAsync(park["s1"], A), await ServerPark.GetAsync(park["s1"], B)]);
        Assert.All([await park.RawAsync(A), await park.RawAsync(B)], raw => Assert.Equal(-1, raw.AsSpan().IndexOf("plain"u8)));
    }

    [Fact]
    public async Task A_server_without_the_key_has_no_store()
    {
        var park = await new ServerPark().WithAsync("s1");
        await ServerPark.PutAsync(park["s1"], A, "v");
        foreach (var keys in new[] { null, new TestKit.Storage.MemoryRootKeys() })
        {
            var stranger = park.Open("stranger", keys);
            await Assert.ThrowsAsync<StoreUnavailableException>(async () => await stranger.CurrentRevisionAsync(Cancelled));
            await Assert.ThrowsAsync<StoreUnavailableException>(async () => await stranger.ListAsync(new ListRequest("/"), Cancelled));
            var failure = await Assert.ThrowsAsync<StoreUnavailableException>(async () => await ServerPark.PutAsync(stranger, "/registry/pods/default/a", "v"));
            Assert.False(failure.MayHaveApplied);
            Assert.Contains("has no key", failure.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Keys_that_somebody_deleted_from_the_store_are_put_back_by_those_who_know_them()
    {
        var park = await new ServerPark().WithAsync("s1");
        await ServerPark.PutAsync(park["s1"], A, "before");
        await park.Store.CommitAsync(new Transaction([], [Operation.Delete(KeyRing.Key)]), Cancelled);
        await ServerPark.PutAsync(park["s1"], B, "after");

        await park.StartAsync("s2");
        Assert.Equal(["before", "after"], [await ServerPark.GetAsync(park["s2"], A), await ServerPark.GetAsync(park["s2"], B)]);
    }

    [Theory]
    [InlineData("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=")]
    [InlineData("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWZ=")] // The same key, with an unused bit set.
    public async Task Values_and_configurations_of_Kubernetes_are_understood(string secret)
    {
        using var directory = new TempDirectory();
        var path = directory["encryption.yaml"];
        await File.WriteAllTextAsync(
            path,
            $$"""
            apiVersion: apiserver.config.k8s.io/v1
            kind: EncryptionConfiguration
            resources:
            - resources: [secrets]
              providers:
              - identity: {}
              - aesgcm:
                  keys:
                  - name: key1
                    secret: {{secret}}
            """,
            Cancelled);
        var inner = new InMemoryStore();
        var time = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        var store = EncryptingStore.Open(inner, new EncryptionOptions { ConfigurationFile = path }, time);

        // Made by another implementation of what kube-apiserver does: nonce, ciphertext and tag, bound to the key of etcd.
        var written = Convert.FromBase64String("azhzOmVuYzphZXNnY206djE6a2V5MToAAQIDBAUGBwgJCgtWx9AVt3zwloqPFN0DqqUmm9L3b4BGMLw9okSRHR/3Zwg=");
        await inner.CommitAsync(new Transaction([], [Operation.Put(A, written)]), Cancelled);
        var entry = (await store.GetAsync(A, null, Cancelled)).Entry!;
        Assert.Equal(("""{"kind":"Secret"}""", true), (Encoding.UTF8.GetString(entry.Value.Span), entry.IsOutdated));

        // The file is reloaded; the first provider writes.
        var text = await File.ReadAllTextAsync(path, Cancelled);
        await File.WriteAllTextAsync(path, text.Replace("  - identity: {}\n", "", StringComparison.Ordinal), Cancelled);
        time.Advance(TimeSpan.FromMinutes(1));
        await ServerPark.PutAsync(store, B, "v");
        Assert.StartsWith("k8s:enc:aesgcm:v1:key1:", Encoding.Latin1.GetString((await inner.GetAsync(B, null, Cancelled)).Entry!.Value.Span), StringComparison.Ordinal);
        Assert.Equal("v", await ServerPark.GetAsync(store, B));

        // Without provider identity, plain text is not taken for a Secret.
        await ServerPark.PutAsync(inner, A, "planted");
        Assert.Equal("unreadable", await ServerPark.GetAsync(store, A));
    }
}
