using System.Text;
using CsCheck;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Tests.Models;

/// <summary>What replicas have in common is held once, and nobody gets what is another's.</summary>
public class SharedPartsTests
{
    private const string Json = """{"metadata":{"labels":{"a":"1"}},"spec":{"hostAliases":[{"ip":"10.0.0.1","hostnames":["a"]}]}}""";

    [Fact]
    public void Objects_that_are_read_in_part_share_and_those_that_may_be_changed_do_not()
    {
        Assert.Same(Read(Json, "spec{hostAliases}").Spec!.HostAliases, Read(Json, "spec{hostAliases}").Spec!.HostAliases);
        Assert.NotSame(Read(Json, null).Spec!.HostAliases, Read(Json, null).Spec!.HostAliases);
    }

    [Fact]
    public void A_list_of_which_one_reader_took_a_part_is_whole_for_the_next()
    {
        Assert.Null(Read(Json, "spec{hostAliases[]{ip}}").Spec!.HostAliases![0].Hostnames);
        Assert.Equal(["a"], Read(Json, "spec{hostAliases}").Spec!.HostAliases![0].Hostnames);
    }

    [Fact]
    public void Maps_that_fall_on_one_place_are_told_apart() => Gen.Int[0, 5000].Sample(
        n => Read(Json.Replace("\"1\"", $"\"{n}\"", StringComparison.Ordinal), "metadata{labels}").Metadata.Labels!["a"] == $"{n}", iter: 10_000);

    private static Pod Read(string json, string? fields)
    {
        var reader = new ModelReader(Encoding.UTF8.GetBytes(json), fields is null ? null : Projection.Parse(fields));
        return Pod.Read(ref reader);
    }
}
