using Trireme.ApiServer.Trash;

namespace Trireme.ApiServer.Tests.Trash;

public sealed class TrashBudgetTests
{
    private const int KiB = 1 << 10;
    private const long Limit = 128 << 20;

    private readonly List<KeptCopy> _trash = [];
    private long _revision;

    [Theory]
    [InlineData(8_000)]
    [InlineData(60_000)]
    public void A_large_namespace_that_was_just_deleted_stays_in_a_full_trash(int kibibytes)
    {
        DeletePreviews(62);

        var shop = DeleteNamespace("shop", kibibytes);

        Assert.Empty(shop.Except(_trash));
        Assert.DoesNotContain(_trash, copy => copy.Owner == "preview-0");
        Assert.Contains(_trash, copy => copy is { Owner: "preview-61", Kind: CopyKind.Namespace });
        Assert.InRange(_trash.Sum(copy => copy.Bytes), Limit - (100 * KiB), Limit);
    }

    [Fact]
    public void Of_namespaces_that_are_deleted_together_only_as_many_are_lost_as_do_not_fit()
    {
        var names = Enumerable.Range(0, 25).Select(number => $"preview-{number}").ToList();
        names.ForEach(name => Delete(name, CopyKind.Namespace, 1));
        names.ForEach(name => Delete(name, CopyKind.Other, 1));
        names.ForEach(name => Delete(name, CopyKind.Other, 5_500));

        Sweep();

        Assert.Equal(names[2..], _trash.Where(copy => copy.Kind == CopyKind.Namespace).Select(copy => copy.Owner));
        Assert.Equal(23 * 3, _trash.Count);
    }

    [Fact]
    public void A_deletion_in_a_recreated_namespace_does_not_renew_the_former_one()
    {
        var former = DeleteNamespace("shop", 8_000);
        DeletePreviews(45);
        Delete("shop", CopyKind.Other, 1);
        var recent = _trash[^1] = _trash[^1] with { OwnerUid = "second" };

        DeleteNamespace("last", 20_000);

        Assert.DoesNotContain(former[0], _trash);
        Assert.Contains(recent, _trash);
        Assert.Contains(_trash, copy => copy is { Owner: "preview-0", Kind: CopyKind.Namespace });
    }

    [Fact]
    public void Churn_in_one_namespace_takes_a_quarter_at_most()
    {
        DeletePreviews(62);
        var shop = DeleteNamespace("shop", 8_000);

        for (var build = 0; build < 300; build++)
        {
            Delete("ci", CopyKind.Other, 1_000);
            Sweep();
        }

        Assert.Empty(shop.Except(_trash));
        Assert.InRange(_trash.Where(copy => copy.Owner == "ci").Sum(copy => copy.Bytes), 1, Limit / 4);
    }

    [Fact]
    public void A_small_namespace_outlasts_many_large_ones()
    {
        var shop = DeleteNamespace("shop", 200);

        DeletePreviews(200);

        Assert.Empty(shop.Except(_trash));
    }

    [Fact]
    public void A_namespace_that_cannot_fit_leaves_the_others_and_its_claims()
    {
        DeletePreviews(10);
        KeptCopy[] expected = [.. _trash, Delete("huge", CopyKind.Claim, 1)];

        DeleteNamespace("huge", 200_000);

        Assert.Empty(expected.Except(_trash));
    }

    [Fact]
    public void Claims_and_volumes_go_last_unless_a_claim_is_inflated()
    {
        KeptCopy[] records = [Delete("shop", CopyKind.Claim, 1), Delete("", CopyKind.Volume, 1)];
        var inflated = Enumerable.Range(0, 20).Select(_ => Delete("shop", CopyKind.Claim, 200)).ToList();

        DeletePreviews(62);

        Assert.Empty(records.Except(_trash));
        Assert.DoesNotContain(inflated[0], _trash);
    }

    private void DeletePreviews(int count)
    {
        foreach (var number in Enumerable.Range(0, count))
        {
            DeleteNamespace($"preview-{number}", 2_400);
        }
    }

    private KeptCopy[] DeleteNamespace(string name, int kibibytes)
    {
        KeptCopy[] copies =
        [
            Delete(name, CopyKind.Namespace, 1),
            .. Enumerable.Range(0, kibibytes / 100).Select(_ => Delete(name, CopyKind.Other, 100)),
        ];
        Sweep();
        return copies;
    }

    private KeptCopy Delete(string owner, CopyKind kind, int kibibytes)
    {
        _revision++;
        _trash.Add(new($"{owner}/{_revision}", owner, kind, new(_revision), kibibytes * KiB));
        return _trash[^1];
    }

    private void Sweep() => _trash.RemoveAll(TrashBudget.ChooseToDrop(_trash, Limit).ToHashSet().Contains);
}
