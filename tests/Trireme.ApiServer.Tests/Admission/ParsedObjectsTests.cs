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
}
