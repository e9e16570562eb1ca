using Trireme.ApiServer.Admission;

namespace Trireme.ApiServer.Tests.Admission;

public class ParsedObjectsTests
{
    [Fact]
    public void A_reader_sees_neither_the_changes_of_another_nor_an_older_version()
    {
        var objects = new ParsedObjects();
        var first = """{"metadata":{"name":"a","labels":{"level":"1"}}}"""u8.ToArray();
        var second = """{"metadata":{"name":"a","labels":{"level":"2"}}}"""u8.ToArray();

        objects.CopyOf(first).Metadata.Labels!.Set("level", "changed");

        Assert.Equal("1", objects.CopyOf(first).Metadata.Labels!.GetString("level"));
        Assert.Equal("2", objects.CopyOf(second).Metadata.Labels!.GetString("level"));
    }

    [Fact]
    public void Readers_that_change_nothing_share_one_tree()
    {
        var objects = new ParsedObjects();
        var json = """{"metadata":{"name":"a"}}"""u8.ToArray();

        Assert.Same(objects.Shared(json).Root, objects.Shared(json).Root);
    }
}
