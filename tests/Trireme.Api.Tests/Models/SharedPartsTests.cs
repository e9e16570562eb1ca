using System.Text;
using CsCheck;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Tests.Models;

/// <summary>What replicas have in common is held once, and nobody gets what is another's.</summary>
public class SharedPartsTests
{
    private const string Json = """{"metadata":{"labels":{"a":"1"}},"spec":{"hostAliases":[{"ip":"10.0.0.1","hostnames":["a"]}]}}""";

    private static readonly Projection s_part = Projection.Parse("metadata{labels} spec{hostAliases[]{ip}}");

    [Fact]
    public void Objects_that_are_read_in_part_share_and_those_that_may_be_changed_do_not()
    {
        Read(Json, s_part); // what comes only once is not kept
        Assert.Same(Read(Json, s_part).Spec!.HostAliases, Read(Json.Replace("[\"a\"]", "[\"passed over\"]", StringComparison.Ordinal), s_part).Spec!.HostAliases);
        Assert.Equal("10.0.0.2", Read(Json.Replace("0.1", "0.2", StringComparison.Ordinal), s_part).Spec!.HostAliases![0].Ip);
        Assert.NotSame(Read(Json, null).Spec!.HostAliases, Read(Json, null).Spec!.HostAliases);
    }

    [Fact]
    public void A_list_of_which_one_reader_took_a_part_is_whole_for_the_next()
    {
        Read(Json, s_part);
        Assert.Null(Read(Json, s_part).Spec!.HostAliases![0].Hostnames);
        Assert.Equal(["a"], Read(Json, Projection.Parse("spec{hostAliases}")).Spec!.HostAliases![0].Hostnames);
    }

    [Fact]
    public void Maps_that_fall_on_one_place_are_told_apart() => Gen.Int[0, 5000].Sample(
        n => Read(Json.Replace("\"1\"", $"\"{n}\"", StringComparison.Ordinal), s_part).Metadata.Labels!["a"] == $"{n}", iter: 10_000);

    private static Pod Read(string json, Projection? projection) => ModelJson.Read<Pod>(Encoding.UTF8.GetBytes(json), projection);
}
