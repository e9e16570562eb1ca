using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Documents;
using Trireme.ApiServer.Trash;
using Trireme.Storage;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Trash;

public sealed class TrashKeeperTests : IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddYears(50));
    private readonly InMemoryStore _store = new();
    private readonly TrashStore _trash;
    private readonly TrashKeeper _keeper;
    private bool _hasRoom;

    public TrashKeeperTests()
    {
        _trash = new(_store, "/registry/", TimeSpan.FromHours(24), _time);
        _keeper = new(_trash, null!, long.MaxValue, _ => _hasRoom, _time, NullLogger.Instance);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _store.DisposeAsync();

    [Fact]
    public async Task Copies_expire_without_leaving_a_gap()
    {
        await AddAsync("shop", "old");
        _time.Advance(TimeSpan.FromHours(23));
        await AddAsync("shop", "young");
        _time.Advance(TimeSpan.FromHours(2));

        await _keeper.SweepAsync(long.MaxValue, Token);

        Assert.Equal(["young"], await NamesAsync());
        Assert.Single(await _trash.ScanAsync("", Token).ToListAsync(Token));
        Assert.Null(await _trash.ReadGapAsync(Token));
    }

    [Fact]
    public void The_trash_shrinks_only_for_a_shortage_that_compaction_has_not_ended()
    {
        (bool HasRoom, int Minutes)[] course =
        [
            (false, 0),
            (false, 14),
            (true, 1),
            (false, 1),
            (false, 14),
            (false, 1),
        ];

        var shrinks = course.Select(step =>
        {
            _hasRoom = step.HasRoom;
            _time.Advance(TimeSpan.FromMinutes(step.Minutes));
            return _keeper.FindLimit() < long.MaxValue;
        });

        Assert.Equal([false, false, false, false, false, true], shrinks.ToList());
    }

    [Fact]
    public async Task A_busy_namespace_cannot_push_out_the_copies_of_another()
    {
        await AddAsync("shop", "precious");
        foreach (var number in Enumerable.Range(0, 9))
        {
            await AddAsync("ci", $"build-{number}");
        }

        Assert.InRange(await _keeper.SweepAsync(3600, Token), 1, 3600);

        Assert.Equal(["build-7", "build-8", "precious"], await NamesAsync());
        Assert.NotNull(await _trash.ReadGapAsync(Token));
    }

    [Fact]
    public async Task The_latest_deletion_stays_although_it_is_the_largest()
    {
        foreach (var number in Enumerable.Range(0, 9))
        {
            await AddAsync($"preview-{number}", $"old-{number}");
        }

        await AddAsync("shop", "first");
        await AddAsync("shop", "second");

        await _keeper.SweepAsync(10_000, Token);

        Assert.Equal([.. Enumerable.Range(2, 7).Select(n => $"old-{n}"), "first", "second"], await NamesAsync());
    }

    [Fact]
    public async Task A_full_datastore_gets_no_copy_and_the_user_a_warning()
    {
        var (entry, warnings) = (await StoreAsync("shop", "settings"), new List<string>());
        var deletion = new Deletion(
            new("", "configmaps"),
            entry,
            ApiDocument.Parse(entry.Value.Span),
            IsFinal: true,
            "admin"
        );

        Assert.Null(await _keeper.PrepareAsync(deletion, warnings.Add, Token));

        Assert.Contains("not kept in the trash", Assert.Single(warnings), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_deletion_that_comes_too_late_leaves_no_large_copy()
    {
        _hasRoom = true;
        var json = Encoding.UTF8.GetBytes($$"""{"metadata":{"name":"large"},"data":"{{new string('x', 300_000)}}"}""");
        const string Key = "/registry/example.org/things/large";
        var created = await _store.CommitAsync(Transaction.Create(Key, json), Token);
        var entry = new StoredEntry(Key, json, created.Revision, created.Revision);
        var deletion = new Deletion(new("example.org", "things"), entry, ApiDocument.Parse(json), true, "admin");

        await _keeper.PrepareAsync(deletion, Assert.Fail, Token);
        await _store.CommitAsync(Transaction.Delete(Key, created.Revision), Token);
        _time.Advance(TimeSpan.FromSeconds(1));
        await _keeper.PrepareAsync(deletion, Assert.Fail, Token);

        Assert.Equal(["large"], await NamesAsync());
    }

    [Fact]
    public async Task Only_the_earlier_attempts_at_one_deletion_are_superseded()
    {
        const string First = """ "uid":"first" """;
        const string FirstEnding = """ "uid":"first","deletionTimestamp":"2020-01-01T00:00:00Z" """;
        const string Second = """ "uid":"second" """;
        string[] attempts = [First, First, FirstEnding, FirstEnding, Second];
        foreach (var (number, metadata) in attempts.Index())
        {
            var json = Encoding.UTF8.GetBytes($$"""{"metadata":{"name":"data",{{metadata}}} }""");
            var claim = new StoredEntry("/registry/persistentvolumeclaims/shop/data", json, default, default);
            await _trash.WriteAsync(_trash.Copy(claim, "uid", new() { ["user"] = $"user-{number}" }), Token);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        await _keeper.SweepAsync(long.MaxValue, Token);

        var users = await _trash.ListAsync("", Token).Select(entry => entry.User).ToListAsync(Token);
        Assert.Equal(["user-1", "user-3", "user-4"], users);
        Assert.Null(await _trash.ReadGapAsync(Token));
    }

    private async Task<StoredEntry> StoreAsync(string space, string name)
    {
        var key = $"/registry/configmaps/{space}/{name}";
        var json = $$"""{"metadata":{"namespace":"{{space}}","name":"{{name}}"},"data":"{{new string('x', 1000)}}"}""";
        await _store.CommitAsync(Transaction.Create(key, Encoding.UTF8.GetBytes(json)), Token);
        return (await _store.GetAsync(key, null, Token)).Entry!;
    }

    private async Task AddAsync(string space, string name) =>
        await _trash.WriteAsync(
            _trash.Copy(await StoreAsync(space, name), "uid", new() { ["plural"] = "configmaps" }),
            Token
        );

    private async Task<List<string?>> NamesAsync() =>
        await _trash.ListAsync("", Token).Select(entry => entry.Document.Metadata.Name).ToListAsync(Token);
}
