using System.Text.Json;
using Trireme.Cluster.Members;

namespace Trireme.Volumes.Tests.Members;

public sealed class ScrubEvidenceTests
{
    /// <summary>A copy is a digest, '-' for one whose data was not read, or '!' and an error.</summary>
    [Theory]
    [InlineData("a a !read_error", "", "Repairable")]
    [InlineData("!missing a a", "", "Repairable")]
    [InlineData("!read_error a !read_error", "", "Repairable")]
    [InlineData("a a !data_digest_mismatch_info", "data_digest_mismatch", "Repairable")]
    [InlineData("!missing - -", "", "NeedsDeepScrub")]
    [InlineData("b a a", "data_digest_mismatch", "Ambiguous")]
    [InlineData("a b !read_error", "data_digest_mismatch", "Ambiguous")]
    [InlineData("a a !missing", "attr_value_mismatch", "Ambiguous")]
    [InlineData("!read_error !read_error !missing", "", "Ambiguous")]
    public void Only_copies_with_an_error_of_their_own_are_replaced(string copies, string error, string expected) =>
        Assert.Equal(expected, $"{Judge(Damaged(copies, error))}");

    [Fact]
    public void One_doubtful_object_holds_the_whole_group() =>
        Assert.Equal(ScrubVerdict.Ambiguous, Judge(Damaged("a a !missing", ""), Damaged("a b !missing", "")));

    [Fact]
    public void An_empty_list_is_no_evidence() => Assert.Equal(ScrubVerdict.NeedsDeepScrub, Judge());

    private static ScrubVerdict Judge(params string[] objects) =>
        ScrubEvidence.Judge(JsonElement.Parse($$"""{"epoch": 9, "inconsistents": [{{string.Join(',', objects)}}]}"""));

    private static string Damaged(string copies, string error)
    {
        var shards = copies
            .Split(' ')
            .Select(copy =>
                copy switch
                {
                    ['!', .. var own] => $$"""{"errors": ["{{own}}"]}""",
                    "-" => """{"errors": [], "size": 1}""",
                    _ => $$"""{"errors": [], "size": 1, "omap_digest": "0", "data_digest": "{{copy}}"}""",
                }
            );
        var errors = error.Length == 0 ? "" : $"\"{error}\"";
        return $$"""{"errors": [{{errors}}], "shards": [{{string.Join(',', shards)}}]}""";
    }
}
